cimport cython

cimport engine.net.traffic as net_traffic

cdef double _BUDGET_S, _TIME_SLICE_S
cdef Py_ssize_t _BATCH_CONNECTIONS_MAX, _CROWD


cdef class Turns:
    cdef object _continuing
    cdef object _current
    cdef double _deadline
    cdef bint _is_scheduled
    cdef object _loop
    cdef object _new
    cdef int _reads_until_batch
    cdef object _send_responses
    cdef double _spent_s
    cdef public net_traffic.TrafficTable traffic
    cdef public object now

    cpdef bint admits(self, job) except -1

    cpdef bint is_batching(self) except -1

    cpdef bint is_crowded(self) except -1

    cpdef enqueue(self, job)

    @cython.locals(now=double, waiting=Py_ssize_t)
    cpdef double begin(self) except? -1

    cpdef bint is_slice_over(self) except -1

    @cython.locals(now=double)
    cpdef end(self, double began, net_traffic.Usage usage)

    cpdef charge(self, double seconds, net_traffic.Usage usage=*)

    cdef _schedule(self)

    @cython.locals(served=Py_ssize_t)
    cdef _serve(self, queue, Py_ssize_t count)


cdef class LoopTime:
    cdef object _clock
    cdef object _on_step
    cdef object _steps
    cdef public double seconds
