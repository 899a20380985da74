cimport cython

cimport engine.storage.writer_calls as writer_calls

cdef int _EIO


@cython.final
cdef class WalWriter:
    cdef object _buffer
    cdef int _completed
    cdef const char *_data
    cdef int _errno
    cdef int _handle
    cdef object _loop
    cdef object _on_written
    cdef long long _position
    cdef long long _size
    cdef int _submitted
    cdef bint _syncs
    cdef object _thread
    cdef double _took_s

    cpdef submit(self, int handle, data, long long position, bint syncs)

    @cython.locals(began=double)
    cdef void _serve(self) noexcept nogil

    @cython.locals(done="long long", count="long long")
    cdef int _write(self) noexcept nogil
