# What buffers.py does, for compiled modules: `cimport engine.wire.buffers as buffers` beside their plain import.

from cpython.buffer cimport PyBUF_SIMPLE, PyBUF_WRITABLE, PyBuffer_Release, PyObject_GetBuffer
from cpython.bytearray cimport PyByteArray_FromStringAndSize
from cpython.bytes cimport PyBytes_FromStringAndSize
from cpython.unicode cimport PyUnicode_DecodeUTF8
from libc.string cimport memmove

cimport engine.wire.fixed as fixed

cdef extern from *:
    """
    /* The address of `count` bytes at `at`, valid until Python code runs; NULL, with an exception, if they are not there. */
    static inline unsigned char *rpk_span(PyObject *buf, Py_ssize_t at, Py_ssize_t count, int flags) {
        unsigned char *start;
        Py_ssize_t size;
        if (PyByteArray_CheckExact(buf)) {
            start = (unsigned char *)PyByteArray_AS_STRING(buf);
            size = PyByteArray_GET_SIZE(buf);
        } else if (PyBytes_CheckExact(buf) && flags == PyBUF_SIMPLE) {
            start = (unsigned char *)PyBytes_AS_STRING(buf);
            size = PyBytes_GET_SIZE(buf);
        } else {
            Py_buffer view;
            if (PyObject_GetBuffer(buf, &view, flags) < 0) return NULL;
            start = (unsigned char *)view.buf;
            size = view.len;
            PyBuffer_Release(&view);
        }
        if (at < 0 || count < 0 || at > size - count) {
            PyErr_SetString(PyExc_IndexError, "the buffer ends early");
            return NULL;
        }
        return start + at;
    }

    /* Lengthens a bytearray by `count` bytes and returns their address. */
    static inline unsigned char *rpk_extend(PyObject *out, Py_ssize_t count) {
        Py_ssize_t size;
        if (!PyByteArray_Check(out)) {
            PyErr_SetString(PyExc_TypeError, "a bytearray is required");
            return NULL;
        }
        size = PyByteArray_GET_SIZE(out);
        if (PyByteArray_Resize(out, size + count) < 0) return NULL;
        return (unsigned char *)PyByteArray_AS_STRING(out) + size;
    }
    """
    unsigned char *rpk_span(object buf, Py_ssize_t at, Py_ssize_t count, int flags) except NULL
    unsigned char *rpk_extend(object out, Py_ssize_t count) except NULL


cdef inline const unsigned char *span(buf, Py_ssize_t at, Py_ssize_t count) except NULL:
    return rpk_span(buf, at, count, PyBUF_SIMPLE)


cdef inline int span_i16(const unsigned char *fields, Py_ssize_t at) noexcept:
    return fixed.rpk_get16(fields + at)


cdef inline int span_i32(const unsigned char *fields, Py_ssize_t at) noexcept:
    return fixed.rpk_get32(fields + at)


cdef inline long long span_i64(const unsigned char *fields, Py_ssize_t at) noexcept:
    return fixed.rpk_get64(fields + at)


cdef inline int read_u8(buf, Py_ssize_t at) except -1:
    return rpk_span(buf, at, 1, PyBUF_SIMPLE)[0]


cdef inline int read_i16(buf, Py_ssize_t at) except? -1:
    return fixed.rpk_get16(rpk_span(buf, at, 2, PyBUF_SIMPLE))


cdef inline int read_i32(buf, Py_ssize_t at) except? -1:
    return fixed.rpk_get32(rpk_span(buf, at, 4, PyBUF_SIMPLE))


cdef inline long long read_i64(buf, Py_ssize_t at) except? -1:
    return fixed.rpk_get64(rpk_span(buf, at, 8, PyBUF_SIMPLE))


cdef inline int write_i32(buf, Py_ssize_t at, int value) except -1:
    fixed.rpk_put32(rpk_span(buf, at, 4, PyBUF_WRITABLE), value)
    return 0


cdef inline int write_i64(buf, Py_ssize_t at, long long value) except -1:
    fixed.rpk_put64(rpk_span(buf, at, 8, PyBUF_WRITABLE), value)
    return 0


cdef inline int write_u32(buf, Py_ssize_t at, unsigned int value) except -1:
    return write_i32(buf, at, <int>value)


cdef inline Py_ssize_t write_bytes(buf, Py_ssize_t at, data) except -1:
    cdef Py_buffer source
    PyObject_GetBuffer(data, &source, PyBUF_SIMPLE)
    try:
        memmove(rpk_span(buf, at, source.len, PyBUF_WRITABLE), source.buf, source.len)
        return at + source.len
    finally:
        PyBuffer_Release(&source)


cdef inline str read_text(buf, Py_ssize_t at, Py_ssize_t end):
    return PyUnicode_DecodeUTF8(<char *>rpk_span(buf, at, end - at, PyBUF_SIMPLE), end - at, NULL)


cdef inline bytearray copy(buf, Py_ssize_t at, Py_ssize_t end):
    return PyByteArray_FromStringAndSize(<char *>rpk_span(buf, at, end - at, PyBUF_SIMPLE), end - at)


cdef inline int append_i16(out, short value) except -1:
    cdef unsigned char *place = rpk_extend(out, 2)
    place[0] = <unsigned char>(<unsigned short>value >> 8)
    place[1] = <unsigned char>value
    return 0


cdef inline int append_i32(out, int value) except -1:
    fixed.rpk_put32(rpk_extend(out, 4), value)
    return 0


cdef inline int append_i64(out, long long value) except -1:
    fixed.rpk_put64(rpk_extend(out, 8), value)
    return 0


cdef inline bytes i32_pair(int first, int second):
    cdef unsigned char[8] pair
    fixed.rpk_put32(pair, first)
    fixed.rpk_put32(pair + 4, second)
    return PyBytes_FromStringAndSize(<char *>pair, 8)
