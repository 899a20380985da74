cimport engine.net.budget as net_budget
cimport engine.net.turns as net_turns


cdef class NetShared:
    cdef public object loop
    cdef public net_turns.Turns turns
    cdef object _limits
    cdef public net_budget.MemoryBudget budget
    cdef public object close_log
    cdef public bint held
    cdef public long long tick
    cdef object _receive_buffer
    cdef public object receive_view
    cdef list _dirty
    cdef bint _flush_scheduled

    cpdef flush_after_turn(self, connection)

    cpdef flush_soon(self, connection)

    cpdef schedule_flush(self)

    cpdef _flush_dirty(self)
