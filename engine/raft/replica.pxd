from engine.raft.entries cimport Position, Run
from engine.raft.log_view cimport LogView

cdef object _COMPLETE


cdef class Replica:
    cdef public list _held
    cdef public object _timeout
    cdef public object clock
    cdef public Position commit
    cdef public object config
    cdef public bint configuration_changed
    cdef public object election_deadline
    cdef public long long hard_state_number
    cdef public bint hard_state_changed
    cdef public long long hard_state_durable
    cdef public bint has_caught_up
    cdef public bint has_ready
    cdef public object last_contact_tick
    cdef public list heartbeats
    cdef public object integrity
    cdef public bint is_quiet
    cdef public bint is_removed
    cdef public object leader
    cdef public object led_term
    cdef public LogView log
    cdef public list marks
    cdef public Position matched
    cdef public list messages
    cdef public object node
    cdef public object random_below
    cdef public list read_indexes
    cdef public object recovery
    cdef public object replacement
    cdef public object reset
    cdef public object role
    cdef public Run run
    cdef public long long term
    cdef public object truncation
    cdef public object vote
    cdef public bint wants_commits

    cpdef bint counts_for(self, node) except -1

    cpdef note_leader_contact(self)

    cpdef send(self, message)

    cpdef note_hard_state_durable(self, long long number)

    cpdef advance_commit(self, Position commit)
