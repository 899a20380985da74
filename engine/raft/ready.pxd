cimport cython

from engine.raft.entries cimport Position, Run


@cython.final
cdef class Ready:
    cdef public object hard_state
    cdef public object reset
    cdef public object truncation
    cdef public tuple marks
    cdef public Run run
    cdef public tuple messages
    cdef public tuple heartbeats
    cdef public tuple reads
    cdef public Position commit
    cdef public object configuration
    cdef public object leadership
    cdef public tuple read_indexes
    cdef public object replacement
    cdef public tuple missing_entries
