cimport cython

cimport engine.raft.entries as entries
from engine.raft.entries cimport Run

cdef Py_ssize_t _COMPACT_AT


cdef class Tail:
    cdef public Py_ssize_t _head
    cdef public list _runs
    cdef public Py_ssize_t _runs_max

    cpdef append(self, Run run)

    @cython.locals(head=Py_ssize_t)
    cpdef forget_below(self, long long offset)

    @cython.locals(at=Py_ssize_t, index=Py_ssize_t, first=Run, run=Run, next_offset="long long", size="long long")
    cpdef Run gather(self, long long offset, long long upto, long long bytes_max)

    @cython.locals(low=Py_ssize_t, high=Py_ssize_t, middle=Py_ssize_t, run=Run)
    cdef Py_ssize_t _first_ending_after(self, long long offset) except -1

    cdef _shrink(self)
