cimport cython

cimport engine.raft.batches as batch_lists
from engine.raft.core cimport RaftCore
from engine.raft.entries cimport Run
from engine.raft.leading cimport LeaderState
from engine.raft.messages cimport AppendRequest
from engine.raft.outbox cimport Outbox
from engine.raft.ready cimport Ready
from engine.raft.recent cimport RecentBatches
from engine.storage.log cimport Log
from engine.wire.batch_header cimport BatchHeader


cdef class Group:
    cdef public bint _closed
    cdef public object _lost
    cdef public object _manager
    cdef public object _next_transfer_tick
    cdef public Outbox _outbox
    cdef public list _payload
    cdef public object _read_retry
    cdef public long long _reported_durable
    cdef public object _reported_leader
    cdef public long long _reported_term
    cdef long long _settled
    cdef public object _space
    cdef public object _state
    cdef public long long _trim_to
    cdef public object _trimming
    cdef public RaftCore core
    cdef public object error
    cdef public object filled_term
    cdef public object followers
    cdef public object given_up
    cdef public object group_id
    cdef public long long high_watermark
    cdef public bint is_scheduled
    cdef public object leader_purged_offset
    cdef public bint leads
    cdef public Log log
    cdef public object on_follower_progress
    cdef public object owner
    cdef public RecentBatches recent
    cdef public long long scheduled_tick
    cdef public dict staged
    cdef public object store
    cdef public object unrecoverable

    cpdef refusal(self, long long size)

    @cython.locals(core=RaftCore, base_offset="long long", next_offset="long long")
    cpdef append(self, batch, BatchHeader header)

    cpdef step(self, message, payload, sender, long long log_start=*)

    cdef _step_core(self, message, payload, sender)

    @cython.locals(core=RaftCore, run=Run)
    cdef bint _accepts_run(self, AppendRequest request, payload, sender) except -1

    @cython.locals(offset="long long", marks="long long")
    cpdef process_events(self)

    @cython.locals(core=RaftCore)
    cpdef process_ready(self)

    cdef _apply_ready(self, Ready ready)

    @cython.locals(batches=list, first=BatchHeader)
    cdef list _batches_from(self, long long offset)

    cdef _send(self, message)

    @cython.locals(run=Run)
    cdef _send_append(self, AppendRequest request)

    @cython.locals(batches=list, size=Py_ssize_t)
    cpdef list _find_batches(self, peer, Run run)

    @cython.locals(core=RaftCore, leading=LeaderState, durable="long long", committed="long long")
    cdef _report_progress(self)

    cdef bint _may_run_ahead(self) except -1
