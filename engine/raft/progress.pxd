cimport cython

from engine.raft.entries cimport Position, Run


cdef class Progress:
    cdef public Position _sampled_end
    cdef public long long _sampled_at
    cdef public long long caught_up_at
    cdef public Position durable
    cdef public long long last_contact_tick
    cdef public list inflight
    cdef public long long inflight_bytes
    cdef public bint is_down
    cdef public bint is_quiet
    cdef public bint is_unproven
    cdef public bint is_waiting
    cdef public Run loaded
    cdef public bint lost_log
    cdef public Position matched
    cdef public Position missing_entries
    cdef public Position next
    cdef public object node
    cdef public object read_offset
    cdef public object refill
    cdef public object round
    cdef public long long sent_at
    cdef public Position sent_commit
    cdef public object state
    cdef public bint wants_commits

    cpdef sent(self, Position end, long long size)

    cpdef note_caught_up(self, Position end, long long now)

    @cython.locals(end=Position, size="long long")
    cpdef acknowledge(self, Position matched, Position durable)
