cimport cython

cimport engine.storage.chunk as chunk_room
cimport engine.storage.flush as flush_room
cimport engine.storage.log_tail as log_tail
cimport engine.storage.wal as wal_module
cimport engine.storage.write_path as write_path


cdef class Flusher:
    cdef set _blocked
    cdef object _config
    cdef long long _deferred_bytes_max
    cdef list _due_jobs
    cdef dict _holding
    cdef tuple _in_flight
    cdef bint _is_stopped
    cdef list _jobs
    cdef public object _loop
    cdef object _on_crash
    cdef object _on_flushed
    cdef log_tail.Tails _tails
    cdef object _thread
    cdef double _waits_since
    cdef public wal_module.Wal wal
    cdef object _work
    cdef object _writer
    cdef public object held
    cdef public bint idle
    cdef public object lock
    cdef public bint shared
    cdef public list puts
    cdef public list queue
    cdef public bint wake_scheduled

    cpdef wake_soon(self)

    cpdef _end_turn(self)

    cdef _start_next(self)

    @cython.locals(result=flush_room.FlushResult, write=wal_module.WalWrite)
    cdef _start_flush(self)

    @cython.locals(began=double, chunk=chunk_room.Chunk, result=flush_room.FlushResult, bytes_max="long long")
    cdef flush_room.FlushResult _take(self)

    @cython.locals(chunk=chunk_room.Chunk, available="long long", needed="long long", holding_count="long long",
                   direct_count="long long", is_holding=bint)
    cdef _choose_paths(self, flush_room.FlushResult result)

    cdef bint _can_defer(self, chunk_room.Chunk chunk) except -1

    @cython.locals(chunk=chunk_room.Chunk)
    cdef wal_module.WalWrite _plan_write(self, flush_room.FlushResult result)

    cdef flush_room.FlushResult _flush(self, flush_room.FlushResult result)

    cpdef _deliver(self, flush_room.FlushResult flushed)

    cpdef _finish(self, flush_room.FlushResult flushed)

    @cython.locals(chunk=chunk_room.Chunk)
    cdef bint _can_continue(self, flush_room.FlushResult flushed) except -1
