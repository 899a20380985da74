cimport cython

from engine.raft.log_view cimport LogView
from engine.raft.progress cimport Progress
from engine.raft.replica cimport Replica
from engine.raft.tail cimport Tail


cdef object _PROBE
cdef object _REPLICATE
cdef object _RESET


cdef class LeaderState:
    cdef public object _heartbeat_deadline
    cdef public object _quorum_deadline
    cdef public object _quorum_since
    cdef public Tail _tail
    cdef public object _transfer_deadline
    cdef public object _uncommitted
    cdef public long long _uncommitted_bytes
    cdef public object active_at
    cdef public bint is_heartbeat_due
    cdef public list missing_entries
    cdef public dict progress
    cdef public list read_requests
    cdef public object reads
    cdef public Replica replica
    cdef public object term_start
    cdef public object transfer_target

    cpdef refusal(self, size)

    @cython.locals(replica=Replica)
    cpdef propose(self, base_offset, next_offset, size)

    @cython.locals(progress=Progress)
    cpdef receive_append_response(self, response)

    @cython.locals(progress=Progress)
    cdef Progress _record_response(self, response)

    cdef _acknowledged(self, Progress progress, matched, durable)

    @cython.locals(progress=Progress)
    cpdef receive_heartbeat_response(self, response)

    @cython.locals(progress=Progress)
    cpdef fill(self)

    @cython.locals(log=LogView)
    cdef bint _send_next(self, Progress progress) except -1

    @cython.locals(log=LogView)
    cdef _next_run(self, Progress progress, next_position, marks)

    @cython.locals(replica=Replica)
    cdef _send_append(self, Progress progress, marks, run)

    @cython.locals(replica=Replica)
    cdef _send_commit(self, Progress progress)

    @cython.locals(progress=Progress, replica=Replica)
    cdef _send_heartbeats(self)

    @cython.locals(replica=Replica)
    cpdef count(self)

    @cython.locals(replica=Replica)
    cdef _durable_on_majority(self)

    @cython.locals(progress=Progress)
    cpdef replicated_offset(self)

    cdef _transfer_if_caught_up(self)

    cpdef tick(self, now)

    @cython.locals(progress=Progress, replica=Replica)
    cpdef wake(self)
