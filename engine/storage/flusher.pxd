cimport cython

cimport engine.storage.chunk as chunk_room
cimport engine.storage.flush as flush_room


cdef class Flusher:
    cdef set _blocked
    cdef object _config
    cdef object _disk
    cdef object _files
    cdef public list _jobs
    cdef public object _loop
    cdef object _on_crash
    cdef object _on_flushed
    cdef long long _outcomes_delivered
    cdef long long _outcomes_sent
    cdef bint _stopping
    cdef object _thread
    cdef public double _thread_only_until
    cdef double _waits_since
    cdef object _wake
    cdef object _wal
    cdef public bint idle
    cdef public object lock
    cdef public list puts
    cdef public list queue
    cdef public bint wake_scheduled

    @cython.locals(began=double, chunk=chunk_room.Chunk, flush=flush_room.Flush, flushed=flush_room.FlushResult)
    cpdef _end_turn(self)

    @cython.locals(chunk=chunk_room.Chunk, size="long long")
    cpdef bint _can_flush_on_loop(self) except -1

    cpdef _wake_now(self)

    cpdef wake(self)

    @cython.locals(chunks=list, jobs=list, puts=list)
    cpdef bint flush_once(self) except -1

    @cython.locals(chunk=chunk_room.Chunk, queue=list, count=Py_ssize_t, total="long long", bytes_max="long long")
    cdef list _take(self)

    @cython.locals(began=double, waited_s=double, flush=flush_room.Flush)
    cdef _flush(self, list chunks, list puts)
