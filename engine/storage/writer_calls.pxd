# What writer_calls.py does, for compiled modules. Like Python's, each call is repeated after a signal.

from libc.errno cimport EINTR, errno
from libc.stdint cimport uint64_t
from posix.time cimport CLOCK_MONOTONIC, clock_gettime, timespec
from posix.unistd cimport pwrite, read, write

cdef extern from *:
    """
    #ifdef __linux__
    #define rpk_sync_data fdatasync
    #else  /* never called: macOS has no eventfd */
    #define rpk_sync_data(handle) (errno = ENOSYS, -1)
    #endif
    """
    int rpk_sync_data(int handle) nogil
    void *release_gil "PyEval_SaveThread"()
    void acquire_gil "PyEval_RestoreThread"(void *state)


cdef inline double monotonic() noexcept nogil:
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC, &now)
    return now.tv_sec + now.tv_nsec * 1e-9


cdef inline void notify(int event) noexcept nogil:
    cdef uint64_t count = 1
    write(event, &count, 8)  # it could block only at a count of 2^64


cdef inline long long wait(int event) noexcept nogil:
    cdef uint64_t count
    while read(event, &count, 8) < 0:
        if errno != EINTR:
            return -errno
    return count


cdef inline long long write_from(int handle, const char *data, long long start, long long stop, long long position) noexcept nogil:
    cdef long long count
    while True:
        count = pwrite(handle, data + start, stop - start, position)
        if count >= 0:
            return count
        if errno != EINTR:
            return -errno


cdef inline int sync(int handle) noexcept nogil:
    while rpk_sync_data(handle) < 0:
        if errno != EINTR:
            return -errno
    return 0
