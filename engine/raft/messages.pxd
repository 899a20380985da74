cimport cython

from engine.raft.entries cimport Position, Run


@cython.final
cdef class AppendRequest:
    cdef public object sender
    cdef public object to
    cdef public long long term
    cdef public long long prev_term
    cdef public Position prev
    cdef public tuple marks
    cdef public Run run
    cdef public Position commit


@cython.final
cdef class AppendResponse:
    cdef public object sender
    cdef public object to
    cdef public long long term
    cdef public Position matched
    cdef public Position durable
    cdef public object rejection
    cdef public bint wants_commits
    cdef public bint lost_log
