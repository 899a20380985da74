cimport cython

cimport engine.net.allocation as allocation
cimport engine.wire.buffers as buffers


cdef class FrameSplitter:
    cdef object _admit
    cdef long long _limit_bytes
    cdef long long _preallocated_bytes_max
    cdef Py_ssize_t _size
    cdef public Py_ssize_t filled
    cdef public bytearray frame

    @cython.locals(frame="bytearray")
    cpdef tail_filled(self, Py_ssize_t count, list out)

    @cython.locals(at="Py_ssize_t", size="long long", body="Py_ssize_t", frame="bytearray")
    cpdef Py_ssize_t cut(self, data, Py_ssize_t end, list out) except -1
