cimport cython


cdef class Exchange:
    cdef public object connection
    cdef public Py_ssize_t cost_bytes
    cdef public object parts
    cdef public int next_allowed

    cpdef allow_next(self, int api_key)

    cpdef respond(self, parts)


cdef class ResponseQueue:
    cdef public Py_ssize_t admitted
    cdef public long long held_bytes
    cdef public list waiting

    cpdef admit(self, Py_ssize_t size)

    @cython.locals(last="Exchange", next_allowed="int")
    cpdef bint may_begin(self, bytearray frame) except -1

    @cython.locals(last="Exchange")
    cpdef bint ends_with_write(self) except -1

    @cython.locals(freed="Py_ssize_t", count="Py_ssize_t", head="Exchange")
    cpdef Py_ssize_t collect(self, Exchange first, list out) except -1
