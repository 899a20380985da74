cimport cython

cimport engine.storage.segment_index as index_room
cimport engine.wire.batch_header as batch_header
cimport engine.wire.buffers as buffers

cdef long long _HEADER_BYTES, _OVERHEAD_BYTES, _LAST_DELTA_AT, _FIRST_WINDOW_BYTES, _WINDOW_BYTES, _SMALL_READ_BYTES


cdef class FileSlice:
    cdef public object file
    cdef public long long position
    cdef public long long length
    cdef double _cached_until

    cpdef read(self)

    cpdef require_cached(self)

    cpdef confirm(self)

    cdef bint _is_confirmed(self) except -1

    cpdef read_cached(self, long long offset, long long count)


cdef class LogRead:
    cdef public tuple slices
    cdef public long long bytes
    cdef public long long first_base_offset
    cdef public long long next_offset
    cdef public object data
    cdef public bint has_empty

    cpdef copy_cached(self)

    @cython.locals(part=FileSlice, offset="long long", position="long long", end="long long", window="long long",
                   passed="long long")
    cpdef check_headers(self)


@cython.locals(stop="long long", position="long long", window_at="long long", next_position="long long", window="object",
               head="object", size="long long")
cpdef tuple boundary_within(read, long long start, long long end, long long budget, bint first)

@cython.locals(position="long long", offset_min="long long", last_position="long long", base_offset="long long",
               total="long long", last_delta="long long", at="long long", size="long long", window="object",
               entry="Py_ssize_t", next_entry="Py_ssize_t", window_bytes="long long")
cpdef locate(read, index_room.SegmentIndex index, long long interval_bytes, long long end, long long offset)
