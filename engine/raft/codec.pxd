cimport cython

from engine.raft.entries cimport Position, Run
from engine.raft.messages cimport AppendRequest, AppendResponse

cdef object _APPEND, _APPENDED, _RUN, _NOTHING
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
    cpdef tuple take(self, layout)

    @cython.locals(at=Py_ssize_t)
    cpdef data(self, Py_ssize_t length)


cpdef bytes encode(group, message, log_start=*, payload_bytes=*)

@cython.locals(prev=Position, commit=Position, run=Run, out=bytes)
cdef bytes _encode_append(group, AppendRequest request, log_start)

@cython.locals(matched=Position, durable=Position, flags=int, out=bytes)
cdef bytes _encode_append_response(group, AppendResponse response)

@cython.locals(reader=Reader, kind=int, messages=list)
cpdef tuple decode(data, sender, to)

cdef Received _append_request(Reader reader, sender, to)

@cython.locals(flags=int)
cdef Received _append_response(Reader reader, sender, to)

cdef Position _position(long long offset, long long marks)
