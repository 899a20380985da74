cimport cython

cimport engine.raft.following as following
from engine.raft.entries cimport Position
from engine.raft.leading cimport LeaderState
from engine.raft.messages cimport AppendRequest, AppendResponse
from engine.raft.ready cimport Ready
from engine.raft.replica cimport Replica


cdef object _FOLLOWER
cdef object _CANDIDATE
cdef object _LEADER
cdef object _COMPLETE
cdef object _UNTRUSTED


cdef class RaftCore(Replica):
    cdef public object _refilled_at
    cdef public Position _reported_commit
    cdef public tuple _reported_leadership
    cdef public object _silent_leader
    cdef public object _votes
    cdef public LeaderState leading

    cpdef refusal(self, long long size)

    cdef _next_deadline_tick(self)

    @cython.locals(tick="long long")
    cpdef bint needs_earlier_tick(self, long long scheduled_tick) except -1

    @cython.locals(term="long long")
    cpdef step(self, message)

    cpdef propose(self, long long base_offset, long long next_offset, long long size)

    cpdef advance(self, long long generation=*, long long offset=*, long long marks=*, long long hard_state=*)

    @cython.locals(leading=LeaderState, ready=Ready)
    cpdef Ready ready(self)

    @cython.locals(leading=LeaderState, term="long long")
    cdef _take_infrequent_outputs(self, Ready ready)

    cdef _drop_stale_role_state(self)

    cdef _durable_changed(self)

    cdef _step_current(self, message)

    cdef _on_leader_message(self, leader)
