cimport cython


@cython.final
cdef class Write:
    cdef readonly object number
    cdef readonly object records
    cdef readonly object purpose
    cdef readonly object deadline
    cdef readonly object apply


@cython.final
cdef class Ready:
    cdef readonly list replies
    cdef readonly list writes
    cdef readonly list effects


@cython.final
cdef class Outbox:
    cdef object _monotonic
    cdef Ready _ready
    cdef dict _open
    cdef long long _last_number
    cdef long long _next_due
    cdef readonly Py_ssize_t open_writes

    @cython.locals(write=Write)
    cpdef tuple settle(self, number)

    cdef Write _next_to_expire(self)
