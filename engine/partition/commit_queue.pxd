cimport cython

cdef object _NONE


@cython.final
cdef class _Entry:
    cdef public object callback
    cdef public long long offset


cdef class CommitQueue:
    cdef readonly list waiting

    @cython.locals(waiting="list", entry=_Entry)
    cpdef add(self, long long offset, callback)

    @cython.locals(waiting="list", ready="list", count="Py_ssize_t", started="Py_ssize_t", entry=_Entry)
    cpdef advance(self, long long committed)


cpdef long long _offset(_Entry entry) except? -1
