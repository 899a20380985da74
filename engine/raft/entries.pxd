cimport cython


@cython.final
cdef class Position:
    cdef readonly long long offset
    cdef readonly long long marks


@cython.final
cdef class Run:
    cdef readonly long long base_offset
    cdef readonly long long next_offset
    cdef readonly long long term
    cdef readonly long long bytes


@cython.locals(position=Position)
cpdef Position new_position(long long offset, long long marks)

@cython.locals(run=Run)
cpdef Run new_run(long long base_offset, long long next_offset, long long term, long long size)
