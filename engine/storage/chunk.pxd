cimport cython

cimport engine.storage.segment as segment_room


cdef class Backlog:
    cdef public long long pending_bytes
    cdef public long long pending_bytes_hard_max
    cdef public bint refusing


cdef class Chunk:
    cdef public object log
    cdef public segment_room.Segment segment
    cdef public long long position
    cdef public long long base_offset
    cdef public list buffers
    cdef public long long size
    cdef public long long end_offset
    cdef public bint is_open
    cdef public bytes deferred
    cdef public bint cached
    cdef public object path

    @cython.locals(payload=object)
    cpdef tuple entry(self)
