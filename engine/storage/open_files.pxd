# `OpenFile` stays a Python class: the loop guard of the tests wraps its methods (ADR 61).

cdef class OpenFiles:
    cdef tuple _configured
    cdef Py_ssize_t _descriptors_max
    cdef object _disk
    cdef object _files
    cdef Py_ssize_t _files_max
    cdef long long _invalidations
    cdef object _lock
    cdef set _referenced
    cdef object _renaming
    cdef public object readers

    cpdef get_cached(self, path)
