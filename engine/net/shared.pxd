cimport engine.net.budget as net_budget


cdef class NetShared:
    cdef public object loop
    cdef public object clock
    cdef object _limits
    cdef public net_budget.MemoryBudget budget
    cdef public object close_log
    cdef public bint held
    cdef public long long tick
    cdef object _receive_buffer
    cdef public object receive_view
    cdef list _dirty
    cdef bint _flush_scheduled
    cdef list _batch
    cdef public int _reads_until_batch

    cpdef bint join_batch(self, connection) except -1

    cpdef flush_soon(self, connection)

    cpdef schedule_flush(self)

    cdef _flush(self, list connections)
