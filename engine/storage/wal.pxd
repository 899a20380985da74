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
    cdef dict _closed
    cdef public object failed_below
    cdef public bint is_bypassed
    cdef public object lsn
    cdef public long long rotations

    @cython.locals(file=WalFile, position="long long", end="long long", padding="long long")
    cpdef WalWrite plan(self, list entries)

    cpdef complete(self, WalWrite write)


@cython.locals(total="long long", entry=tuple)
cdef long long _bytes_of(list entries) except -1
