cdef class ProducerReplay:
    cdef public bint is_stale
    cdef public list unsynced


cpdef bint has_unknown_transactions(producers) except -1
