# What walk.py does, for compiled modules: `cimport engine.wire.walk as walk` beside their plain import.

from cpython.buffer cimport Py_buffer, PyBUF_SIMPLE, PyBuffer_Release, PyObject_GetBuffer
from libc.limits cimport LLONG_MAX

cdef extern from *:
    """
    #include <stdint.h>
    typedef struct { Py_ssize_t at; long long index; long long offset; long long oldest, newest; } rpk_step;

    /* Zig-zag varint of up to `bytes_max` bytes and `bits` bits below `end`; 0 when there is none. */
    static inline int rpk_varint(
        const unsigned char *p, Py_ssize_t *at, Py_ssize_t end, int bytes_max, int64_t *out
    ) {
        uint64_t value = 0;
        Py_ssize_t i = *at;
        int n;
        if (i < end && p[i] < 0x80) { /* most are of one byte, nearly all others of two */
            *at = i + 1;
            *out = (int64_t)(p[i] >> 1) ^ -(int64_t)(p[i] & 1);
            return 1;
        }
        if (i + 1 < end && p[i + 1] < 0x80) {
            value = (p[i] & 0x7f) | (uint64_t)p[i + 1] << 7;
            *at = i + 2;
            *out = (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
            return 1;
        }
        for (n = 0; n < bytes_max; n++) {
            if (i >= end) return 0;
            uint64_t byte = p[i++];
            value |= (byte & 0x7f) << (7 * n);
            if (byte < 0x80) {
                if (n == 9 && byte > 1) return 0;
                if (bytes_max == 5 && value > 0xffffffffu) return 0;
                *at = i;
                *out = (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
                return 1;
            }
        }
        return 0;
    }

    /* A length (-1: null) and so many bytes. */
    static inline int rpk_skip(const unsigned char *p, Py_ssize_t *at, Py_ssize_t end, int64_t *length) {
        if (!rpk_varint(p, at, end, 5, length) || *length < -1) return 0;
        if (*length > 0) {
            if (*length > end - *at) return 0;
            *at += *length;
        }
        return 1;
    }

    static int rpk_walk(
        const unsigned char *p, Py_ssize_t size, rpk_step *step, long long count, int flags, long long base,
        long long since
    ) {
        while (step->index < count) {
            int64_t length, time, delta, key, value, headers, name;
            Py_ssize_t at = step->at;
            if (!rpk_varint(p, &at, size, 5, &length)) return -1;
            if (length < 0 || length > size - at) return -1;
            Py_ssize_t end = at + length;
            at++;
            if (!rpk_varint(p, &at, end, 10, &time) || !rpk_varint(p, &at, end, 5, &delta)) return -1;
            if (delta != step->offset + 1 && ((flags & 1) || delta <= step->offset)) {
                step->offset = delta;
                return -2;
            }
            if (!rpk_skip(p, &at, end, &key) || !rpk_skip(p, &at, end, &value)) return -1;
            if (!rpk_varint(p, &at, end, 5, &headers) || headers < 0) return -1;
            for (; headers > 0; headers--) {
                if (!rpk_skip(p, &at, end, &name) || name < 0 || !rpk_skip(p, &at, end, &value)) return -1;
            }
            if (at != end || __builtin_add_overflow(time, base, &time)) return -1;
            step->at = at;
            step->offset = delta;
            if (time > step->newest) step->newest = time;
            if (time < step->oldest && time != -1) step->oldest = time;
            if ((flags & 4) && time >= since) return 2;
            if (key < 0 && (flags & 2)) return 1;
            step->index++;
        }
        return 0;
    }
    """
    ctypedef struct rpk_step:
        Py_ssize_t at
        long long index
        long long offset
        long long oldest
        long long newest
    int rpk_walk(
        const unsigned char *p, Py_ssize_t size, rpk_step *step, long long count, int flags, long long base,
        long long since
    ) noexcept nogil


cdef inline (int, Py_ssize_t, long long, long long, long long, long long) walk(
    buf, Py_ssize_t at, long long index, long long offset, long long count, int flags, long long base_timestamp,
    long long since
) except *:
    cdef Py_buffer view
    cdef rpk_step step
    cdef int status
    step.at, step.index, step.offset, step.oldest, step.newest = at, index, offset, LLONG_MAX, -1
    PyObject_GetBuffer(buf, &view, PyBUF_SIMPLE)
    if view.len > 262144:  # long enough for other threads to want a turn
        with nogil:
            status = rpk_walk(<const unsigned char *>view.buf, view.len, &step, count, flags, base_timestamp, since)
    else:
        status = rpk_walk(<const unsigned char *>view.buf, view.len, &step, count, flags, base_timestamp, since)
    PyBuffer_Release(&view)
    return status, step.at, step.index, step.offset, step.oldest, step.newest
