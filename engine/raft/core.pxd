cimport cython

cimport engine.raft.following as following
from engine.raft.leading cimport LeaderState
from engine.raft.replica cimport Replica


cdef object _FOLLOWER
cdef object _CANDIDATE
cdef object _LEADER
cdef object _COMPLETE
cdef object _UNTRUSTED


cdef class RaftCore(Replica):
    cdef public object _refilled_at
    cdef public object _reported_commit
    cdef public object _reported_leadership
    cdef public object _silent_leader
    cdef public object _votes
    cdef public LeaderState leading

    cpdef refusal(self, size)

    cpdef step(self, message)

    cpdef propose(self, base_offset, next_offset, size)

    @cython.locals(leading=LeaderState)
    cpdef ready(self)

    @cython.locals(leading=LeaderState)
    cdef _take_infrequent_outputs(self, ready)

    cdef _drop_stale_role_state(self)

    cdef _advance_log(self, offset, marks)

    cdef _step_current(self, message)

    cdef _on_leader_message(self, leader)
