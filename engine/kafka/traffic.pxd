cimport cython

cimport engine.net.traffic as net_traffic

cdef int _PRODUCE


cdef class Statistics:
    cdef public double ends_s
    cdef public long long request_count, produce_bytes, produce_batch_count, fetch_bytes


cdef class _Position:
    cdef long long seek_offset, next_offset, highest_offset


cdef class ConnectionTraffic:
    cdef public list periods
    cdef net_traffic.TrafficTable _table
    cdef net_traffic.Usage _usage
    cdef Statistics _statistics
    cdef int _api_key
    cdef str _client_id
    cdef object _session
    cdef dict _rows, _positions

    cdef net_traffic.Usage select(self, int api_key, str client_id, double now)

    @cython.locals(usage=net_traffic.Usage)
    cdef _look_up(self, int api_key, str client_id, double now)

    @cython.locals(usage=net_traffic.Usage)
    cpdef net_traffic.Usage count_request(self, int api_key, str client_id, Py_ssize_t size, double now)

    cpdef count_batch(self, net_traffic.Usage usage, long long records)

    @cython.locals(usage=net_traffic.Usage, position=_Position, repeated="long long")
    cpdef count_read(self, partition_id, long long log_start, long long offset, long long next_offset, long long size)
