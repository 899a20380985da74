cimport cython

cimport engine.wire.batch_header as batch_header
cimport engine.wire.buffers as buffers

cdef long long _HEADER_BYTES, _OVERHEAD_BYTES, _FIRST_WINDOW_BYTES, _WINDOW_BYTES, _SMALL_READ_BYTES


cdef class FileSlice:
    cdef public object file
    cdef public long long position
    cdef public long long length

    cpdef read(self)


cdef class LogRead:
    cdef public tuple slices
    cdef public long long bytes
    cdef public long long first_base_offset
    cdef public long long next_offset
    cdef public object data
    cdef public bint has_empty

    @cython.locals(part=FileSlice, offset="long long", position="long long", end="long long", window="long long",
                   passed="long long")
    cpdef check_headers(self)


@cython.locals(stop="long long", position="long long", window_at="long long", next_position="long long", window="object",
               head="object")
cpdef tuple boundary_within(file, long long start, long long end, long long budget, bint first)
