# What cache_calls.py does, for compiled modules. Neither call waits, so both keep the GIL.

cdef extern from *:
    """
    #include <sys/mman.h>
    #include <sys/uio.h>
    #include <unistd.h>

    static inline PyObject *rpk_read_nowait(int handle, Py_ssize_t length, long long position) {
    #ifdef RWF_NOWAIT
        PyObject *data = PyBytes_FromStringAndSize(NULL, length);
        if (data == NULL) return NULL;
        struct iovec buffer = {PyBytes_AS_STRING(data), (size_t)length};
        ssize_t count = preadv2(handle, &buffer, 1, position, RWF_NOWAIT);
        if (count == length) return data;
        if (count < 0) PyErr_SetFromErrno(PyExc_OSError);
        Py_DECREF(data);
        if (count < 0) return NULL;
        Py_RETURN_NONE;
    #else
        errno = ENOSYS;
        return PyErr_SetFromErrno(PyExc_OSError);
    #endif
    }

    static inline int rpk_is_resident(long long address, long long length) {
        unsigned char pages[384];
        size_t count = (length + getpagesize() - 1) / getpagesize();
        return count <= sizeof pages && mincore((void *)address, length, (void *)pages) == 0 && !memchr(pages, 0, count);
    }
    """
    object rpk_read_nowait(int handle, Py_ssize_t length, long long position)
    bint rpk_is_resident(long long address, long long length)


cdef inline read_nowait(int handle, Py_ssize_t length, long long position):
    return rpk_read_nowait(handle, length, position)


cdef inline bint is_resident(long long address, long long length) noexcept:
    return rpk_is_resident(address, length)
