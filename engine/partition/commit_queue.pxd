cimport cython

cdef object _NONE


cdef class CommitQueue:
    cdef readonly list waiting

    @cython.locals(waiting="list")
    cpdef add(self, offset, callback)

    @cython.locals(waiting="list", ready="list", count="Py_ssize_t", started="Py_ssize_t", offset="long long")
    cpdef advance(self, long long committed)
