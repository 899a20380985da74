cimport cython


@cython.locals(is_large=bint)
cpdef choose_path(config, long long size, bint is_cached, bint is_busy, bint may_hold, bint fits_tail, bint is_bypassed,
                  long long direct_count)
