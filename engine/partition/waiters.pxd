cimport engine.partition.commit_queue as commit_queue


cdef class Waiters:
    cdef readonly tuple on_commit
    cdef tuple _on_reset
    cdef public commit_queue.CommitQueue committed
    cdef public commit_queue.CommitQueue committed_while_leading
    cdef public commit_queue.CommitQueue durable
    cdef public dict fetches
    cdef public object min_insync

    cpdef on_high_watermark(self, partition, long long high_watermark)

    cpdef check_fetches(self, partition)
