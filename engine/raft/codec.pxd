cimport cython

cimport engine.raft.entries as entries
cimport engine.wire.buffers as buffers
from engine.raft.entries cimport Position, Run
from engine.raft.messages cimport AppendRequest, AppendResponse

cdef object _BLANK_APPEND, _BLANK_APPENDED, _BLANK_RUN, _NOTHING
cdef Py_ssize_t _APPEND_BYTES, _APPENDED_BYTES, _RUN_BYTES
cdef unsigned long long _U32_MASK, _U64_MASK
cdef int _APPEND_TYPE, _APPENDED_TYPE, _REJECTED, _WANTS_COMMITS, _LOST_LOG


@cython.final
cdef class Received:
    cdef readonly object group
    cdef readonly object message
    cdef readonly object payload
    cdef readonly long long log_start


cdef class Reader:
    cdef public Py_ssize_t at
    cdef public object view

    cpdef int peek(self) except -1

    @cython.locals(at=Py_ssize_t)
    cdef Py_ssize_t skip(self, Py_ssize_t length) except -1

    @cython.locals(at=Py_ssize_t)
    cpdef tuple take(self, layout)

    @cython.locals(at=Py_ssize_t)
    cpdef data(self, Py_ssize_t length)


cpdef write(bytearray out, group, message, long long log_start, Py_ssize_t payload_bytes)

cdef _write_head(bytearray out, Py_ssize_t at, int kind, unsigned long long group)

cdef _write_position(bytearray out, Py_ssize_t at, Position position)

@cython.locals(at=Py_ssize_t, run=Run)
cdef _write_append(bytearray out, group, AppendRequest request, long long log_start)

@cython.locals(at=Py_ssize_t, flags=cython.int)
cdef _write_append_response(bytearray out, group, AppendResponse response)

@cython.locals(reader=Reader, kind=cython.int, messages=list)
cpdef tuple decode(data, sender, to)

@cython.locals(request=AppendRequest, fields=cython.p_const_uchar, group=cython.ulonglong, log_start="long long",
               mark_count="int", has_run="bint", size="long long")
cdef Received _append_request(Reader reader, sender, to)

@cython.locals(response=AppendResponse, fields=cython.p_const_uchar, group=cython.ulonglong, flags=cython.int)
cdef Received _append_response(Reader reader, sender, to)

cdef Position _position(long long offset, long long marks)
