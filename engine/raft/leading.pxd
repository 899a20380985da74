cimport cython

cimport engine.raft.entries as entries
from engine.raft.entries cimport Position, Run
from engine.raft.log_view cimport LogView
from engine.raft.messages cimport AppendRequest, AppendResponse
from engine.raft.progress cimport Progress
from engine.raft.replica cimport Replica
from engine.raft.tail cimport Tail


cdef object _PROBE
cdef object _REPLICATE
cdef object _RESET


cdef class LeaderState:
    cdef public long long _heartbeat_deadline
    cdef public bint _is_voter
    cdef public Py_ssize_t _majority
    cdef public long long _quorum_deadline
    cdef public long long _quorum_since
    cdef public Tail _tail
    cdef public long long _transfer_deadline
    cdef public object _uncommitted
    cdef public long long _uncommitted_bytes
    cdef public list _voters
    cdef public object active_at
    cdef public bint is_heartbeat_due
    cdef public list missing_entries
    cdef public dict progress
    cdef public list read_requests
    cdef public object reads
    cdef public Replica replica
    cdef public Position term_start
    cdef public object transfer_target

    @cython.locals(limit="long long")
    cpdef refusal(self, long long size)

    @cython.locals(replica=Replica, run=Run)
    cpdef propose(self, long long base_offset, long long next_offset, long long size)

    @cython.locals(progress=Progress, replica=Replica)
    cpdef receive_append_response(self, AppendResponse response)

    @cython.locals(progress=Progress)
    cdef Progress _record_response(self, sender, bint lost_log)

    @cython.locals(replica=Replica)
    cdef _acknowledged(self, Progress progress, Position matched, Position durable)

    @cython.locals(progress=Progress)
    cpdef receive_heartbeat_response(self, response)

    @cython.locals(progress=Progress)
    cpdef fill(self)

    @cython.locals(end=Position)
    cdef bint _may_need_request(self, Progress progress) except -1

    @cython.locals(log=LogView, next_position=Position, marks=tuple, run=Run, offset="long long", end=Position)
    cdef bint _send_next(self, Progress progress) except -1

    @cython.locals(log=LogView, offset="long long", limit="long long", loaded=Run, run=Run)
    cdef Run _next_run(self, Progress progress, Position next_position, long long marks)

    @cython.locals(replica=Replica)
    cdef _send_append(self, Progress progress, tuple marks, Run run)

    @cython.locals(replica=Replica)
    cdef _send_commit(self, Progress progress)

    @cython.locals(progress=Progress, replica=Replica)
    cdef _send_heartbeats(self)

    @cython.locals(replica=Replica, committed=Position, run=Run, is_first="bint")
    cpdef count(self)

    @cython.locals(commit=Position, own=Position, ahead=list, progress=Progress)
    cdef Position _durable_on_majority(self)

    @cython.locals(progress=Progress, lowest="long long")
    cpdef long long replicated_offset(self) except? -1

    cdef _transfer_if_caught_up(self)

    @cython.locals(deadline="long long")
    cpdef next_deadline_tick(self)

    cpdef tick(self, long long now)

    @cython.locals(progress=Progress, tick="long long")
    cdef long long _last_exchange_tick(self) except? -1

    @cython.locals(progress=Progress, replica=Replica)
    cpdef wake(self)
