cimport cython

cimport engine.storage.chunk as chunk_room
cimport engine.storage.read_plan as read_plan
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
    cdef long long _end
    cdef list _parts
    cdef list _positions
    cdef segment_room.Segment _segment
    cdef Tails _tails
    cdef object _topic
    cdef object _writing
    cdef public list unsynced

    cpdef flushed(self, chunk_room.Chunk chunk)

    cdef _release(self, Py_ssize_t count, long long end)

    cpdef long long file_bytes(self, segment_room.Segment segment, long long size) except -1

    @cython.locals(at="long long", first=Py_ssize_t, split="long long")
    cdef tuple split(self, segment_room.Segment segment, long long start, long long stop)

    cpdef view(self, segment_room.Segment segment, file)

    @cython.locals(split="long long")
    cdef add_slices(self, list slices, segment_room.Segment segment, file, long long start, long long stop)


cdef class TailFile:
    cdef object _file
    cdef segment_room.Segment _segment
    cdef LogTail _tail
    cdef public object readers

    cdef _read(self, read_file, long long length, long long position)


cdef class TailSlice(read_plan.FileSlice):
    cpdef require_cached(self)

    cpdef confirm(self)
