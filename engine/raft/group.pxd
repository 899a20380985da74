cimport cython

from engine.raft.core cimport RaftCore
from engine.raft.leading cimport LeaderState
from engine.raft.recent cimport RecentBatches


cdef class Group:
    cdef public bint _closed
    cdef public object _earlier_waiver
    cdef public object _lost
    cdef public object _manager
    cdef public object _next_transfer_tick
    cdef public object _payload
    cdef public object _reported_durable
    cdef public object _reported_leader
    cdef public object _state
    cdef public object _trim_to
    cdef public object _trimming
    cdef public RaftCore core
    cdef public object error
    cdef public object filled_term
    cdef public object followers
    cdef public object given_up
    cdef public object group_id
    cdef public object high_watermark
    cdef public bint is_scheduled
    cdef public object leader_purged_offset
    cdef public bint leads
    cdef public object log
    cdef public object on_follower_progress
    cdef public object owner
    cdef public RecentBatches recent
    cdef public long long scheduled_tick
    cdef public dict staged
    cdef public object store
    cdef public object unrecoverable

    cpdef refusal(self, size)

    @cython.locals(core=RaftCore)
    cpdef append(self, batch, header)

    cpdef step(self, message, payload, sender)

    @cython.locals(core=RaftCore)
    cdef bint _accepts_run(self, request, payload, sender) except -1

    cpdef process_events(self)

    @cython.locals(core=RaftCore)
    cpdef process_ready(self)

    cdef _apply_ready(self, ready)

    cdef _batches_from(self, offset)

    cdef _send(self, message)

    cpdef _find_batches(self, peer, run)

    @cython.locals(core=RaftCore, leading=LeaderState)
    cdef _report_progress(self)
