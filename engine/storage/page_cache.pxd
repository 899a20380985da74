cimport cython

cimport engine.storage.cache_calls as cache_calls

cdef long long _PAGE, _STEP_BYTES


cdef class PageCache:
    cdef object _has_mincore
    cdef bint _has_nowait
    cdef dict _mappings

    cpdef read(self, int handle, Py_ssize_t length, long long position)

    @cython.locals(start="long long", end="long long", address="long long", mapping="tuple")
    cpdef bint contains(self, handle, long long length, long long position) except -1
