cimport cython

cimport engine.storage.chunk as chunk_room
cimport engine.storage.segment as segment_room


cdef class FlushResult:
    cdef public list done
    cdef public list failures
    cdef public dict framed
    cdef public object lsn
    cdef public bint may_cache
    cdef public object put_error
    cdef public list puts
    cdef public long long size
    cdef public double took_s
    cdef public double waited_s


cdef class Flush:
    cdef set _blocked
    cdef object _config
    cdef dict _created
    cdef object _disk
    cdef list _done
    cdef list _failures
    cdef object _files
    cdef dict _framed
    cdef object _held
    cdef list _logged
    cdef set _lost
    cdef object _plain_disk
    cdef list _segment_markers
    cdef dict _unsynced
    cdef object _wal

    @cython.locals(began=double, chunk=chunk_room.Chunk)
    cpdef run(self, FlushResult result)

    @cython.locals(segment=segment_room.Segment)
    cdef _write(self, chunk_room.Chunk chunk)

    @cython.locals(segment=segment_room.Segment)
    cdef _write_segment(self, chunk_room.Chunk chunk)

    @cython.locals(entries=list, logged=list)
    cdef _log_entries(self, FlushResult result)


cdef list _in_order(list chunks, list done)
