cimport cython


cdef class WalFile:
    cdef public long long end
    cdef public object handle
    cdef public object path
    cdef public object sequence
    cdef public long long size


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
    cdef public object lsn
    cdef public long long rotations

    @cython.locals(file=WalFile, total="long long", position="long long", buffers=list)
    cdef _write(self, list entries, use_reserve)


@cython.locals(total="long long", entry=tuple)
cdef long long _bytes_of(list entries) except -1
