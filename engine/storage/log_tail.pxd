cimport cython

cimport engine.storage.chunk as chunk_room
cimport engine.storage.segment as segment_room

cdef long long _BLOCK_BYTES

cpdef long long block_bytes(long long position, long long size) except -1


cdef class Tails:
    cdef object _reserve
    cdef public long long bytes_max
    cdef public object disk
    cdef public object files
    cdef public object lock
    cdef public long long used_bytes

    cpdef long long available_bytes(self) except? -1


cdef class LogTail:
    cdef bytearray _data
    cdef long long _position
    cdef segment_room.Segment _segment
    cdef Tails _tails
    cdef object _topic
    cdef object _writing
    cdef public list unsynced

    cpdef flushed(self, chunk_room.Chunk chunk)

    cdef _release(self, long long size)

    @cython.locals(position="long long")
    cdef tuple split(self, segment_room.Segment segment, long long start, long long stop)

    cdef list slices(self, segment_room.Segment segment, file, long long start, long long stop)


cdef class SegmentView:
    cdef object _read_file
    cdef segment_room.Segment _segment
    cdef LogTail _tail

    cpdef read(self, long long length, long long position)
