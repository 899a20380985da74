from cpython.bytearray cimport PyByteArray_FromStringAndSize


cdef inline bytearray uninitialized(Py_ssize_t size):
    return PyByteArray_FromStringAndSize(NULL, size)
