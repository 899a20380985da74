cimport cython

cdef long long _SMALL_BYTES, _RESERVE_SHARE, _LARGE_SHARE


cdef class MemoryBudget:
    cdef object _waiters
    cdef list _waiting_responses
    cdef public long long incoming_bytes
    cdef public long long limit_bytes
    cdef public long long used_bytes

    cpdef bint is_large(self, long long size) except -1

    @cython.locals(used="long long", limit="long long")
    cpdef bint try_take(self, long long size) except -1

    cpdef take(self, long long size)

    cpdef release_bytes(self, long long size)
