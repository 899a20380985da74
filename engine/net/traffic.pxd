cimport cython


cdef class Usage:
    cdef public double first_s, expires_s, loop_seconds, reported_s
    cdef public Usage overflow
    cdef public long long connection_count, request_count, request_bytes, response_bytes
    cdef public long long produce_bytes, produce_batch_count, record_count
    cdef public long long fetch_bytes, empty_fetch_count, refetch_bytes, rewind_count
    cdef public object host, software

    cpdef Usage live(self)

    cdef add(self, Usage other)


cdef class _Rows:
    cdef public double ends_s
    cdef dict clients, overflow

    @cython.locals(rows=dict)
    cdef Usage row(self, tuple key, double now)

    @cython.locals(usage=Usage)
    cdef keep_costliest(self, Py_ssize_t count, double now)

    cdef list items(self)


cdef class TrafficTable:
    cdef public object now
    cdef double _started_s, _unreported_s
    cdef list _periods

    @cython.locals(now=double, period=_Rows)
    cpdef Usage row(self, service, api, principal, client_id)

    cpdef charge(self, Usage usage, double seconds)

    @cython.locals(window=_Rows, period=_Rows, usage=Usage, total=Usage)
    cpdef list recent(self, double now)

    @cython.locals(period=_Rows, usage=Usage)
    cpdef take_costliest(self)
