cpdef bint has_unknown_transactions(producers) except -1
