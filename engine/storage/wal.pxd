cimport cython

cimport engine.storage.wal_frame as wal_frame

cdef long long _PAGE_BYTES


cdef class WalFile:
    cdef public long long end
    cdef public object handle
    cdef public object path
    cdef public object sequence
    cdef public long long size


cdef class WalWrite:
    cdef public list buffers
    cdef public long long end
    cdef public object handle
    cdef public long long position
    cdef public long long failed_syncs
    cdef public bint is_cached
    cdef public object lsn


cdef class Wal:
    cdef WalFile _active
    cdef object _config
    cdef object _directory
    cdef object _disk
    cdef object _lock
    cdef object _next_file
    cdef object _next_sequence
    cdef bint _spare_failed
    cdef tuple _previous
    cdef list _spares
    cdef list _used
    cdef list _unsynced
    cdef object _syncing
    cdef long long _failed_syncs
    cdef dict _closed
    cdef public object failed_below
    cdef public bint is_bypassed
    cdef public object lsn
    cdef public long long rotations

    @cython.locals(file=WalFile, position="long long", end="long long", padding="long long", write=WalWrite)
    cpdef WalWrite plan(self, list entries, bint may_cache)

    @cython.locals(oldest=WalWrite)
    cdef bint _can_cache(self, WalWrite write) except -1

    cdef WalWrite _oldest_unsynced(self)

    cpdef bint needs_full_sync(self, WalWrite write) except -1

    @cython.locals(oldest=WalWrite)
    cpdef complete(self, WalWrite write)


@cython.locals(total="long long", entry=tuple)
cdef long long _bytes_of(list entries) except -1
