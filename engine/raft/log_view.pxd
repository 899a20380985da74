cimport cython

cimport engine.raft.entries as entries
from engine.raft.entries cimport Position, Run


cdef class LogView:
    cdef public object _damaged_from
    cdef public long long _durable_marks
    cdef public long long _durable_offset
    cdef public object configuration
    cdef readonly Position durable
    cdef readonly Position end
    cdef readonly long long end_offset
    cdef readonly long long generation
    cdef readonly long long last_term
    cdef readonly list marks
    cdef readonly Position start
    cdef public object start_configuration
    cdef readonly long long start_term

    @cython.locals(at=Py_ssize_t)
    cpdef long long term_at(self, Position position) except? -2

    @cython.locals(at=Py_ssize_t)
    cpdef bint contains(self, Position position, long long term) except -1

    @cython.locals(at=Py_ssize_t)
    cpdef long long data_limit(self, long long marks) except? -1

    cpdef bint has_change(self, long long after, long long upto) except -1

    cpdef bint has_unsynced_change(self) except -1

    @cython.locals(at=Py_ssize_t, stop=Py_ssize_t)
    cpdef tuple marks_from(self, Position position, marks_max)

    cpdef append_run(self, Run run)

    cpdef bint note_durable(self, long long offset, long long marks) except -1

    @cython.locals(before=Position)
    cdef bint _update_durable(self) except -1

    @cython.locals(offset="long long", at=Py_ssize_t)
    cdef Position _durable_prefix(self)
