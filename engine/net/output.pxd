cimport cython

cdef long long _JOIN_BYTES_MAX


cdef class Output:
    cdef public object _queue
    cdef public long long _file_sent
    cdef public long long queued_bytes
    cdef public long long progress_bytes
    cdef public bint blocked
    cdef object _resumed
    cdef object _loading
    cdef bint _has_files

    cdef bint _is_loading(self) except -1

    cpdef write(self, parts)

    cpdef bint is_waiting(self) except -1

    cpdef bint is_large(self) except -1

    cpdef bint has_parts(self) except -1

    cpdef bint flush(self, long long bytes_max=*) except -1


cdef class HeldOutput(Output):
    cdef public Output wrapped

    cpdef bint flush(self, long long bytes_max=*) except -1


cdef class DirectOutput(Output):
    cdef object _loop
    cdef int _fd
    cdef int _duplicate_fd

    @cython.locals(bytes_limit="long long")
    cpdef bint flush(self, long long bytes_max=*) except -1

    cdef _file_head(self)

    cdef bint _send_file(self, long long bytes_max) except -1

    @cython.locals(sent="Py_ssize_t", size="Py_ssize_t")
    cdef bint _send_gathered(self) except -1

    @cython.locals(sent="Py_ssize_t", size="Py_ssize_t")
    cdef bint _send_vector(self) except -1


cdef class TransportOutput(Output):
    cdef object _transport

    @cython.locals(bytes_limit="long long")
    cpdef bint flush(self, long long bytes_max=*) except -1

    @cython.locals(size="Py_ssize_t")
    cdef _write_with_following(self, first)

    @cython.locals(size="Py_ssize_t")
    cdef _take_joined(self, Py_ssize_t bytes_max)

    @cython.locals(size="long long")
    cdef bint _next_fits(self, Py_ssize_t room) except -1

    cdef _take(self)
