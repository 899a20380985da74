cimport cython

cimport engine.raft.codec as codec

cdef Py_ssize_t _COPIED_BYTES_MAX


cdef class _Frame:
    cdef Py_ssize_t count
    cdef list parts
    cdef Py_ssize_t size
    cdef bytearray tail


cdef class Outbox:
    cdef public Py_ssize_t _frame_bytes_max
    cdef public dict _frames
    cdef public object _network
    cdef public long long dropped
    cdef public object incarnation
    cdef public long long messages
    cdef public set sent_nodes

    @cython.locals(frame=_Frame, size=Py_ssize_t)
    cpdef add(self, to, group, message, payload=*, long long log_start=*)

    cpdef flush(self)

    cdef _send(self, to, _Frame frame)
