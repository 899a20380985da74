cimport cython

cimport engine.kafka.traffic as kafka_traffic
cimport engine.metrics.kafka as kafka_metrics
cimport engine.net.exchange as exchange
cimport engine.net.traffic as net_traffic
cimport engine.wire.header as wire_header


cdef class Call(exchange.Exchange):
    cdef public int api_key
    cdef public int api_version
    cdef public int correlation_id
    cdef public object client_id
    cdef public Py_ssize_t body_at
    cdef public bytearray frame
    cdef public object services
    cdef public double arrived_s
    cdef public kafka_traffic.ConnectionTraffic traffic
    cdef public net_traffic.Usage usage

    @cython.locals(size="Py_ssize_t")
    cpdef respond_body(self, bytes body)

    cpdef respond_chunks(self, chunks, Py_ssize_t body_bytes)

    @cython.locals(metrics=kafka_metrics.KafkaMetrics, usage=net_traffic.Usage)
    cdef _count(self, Py_ssize_t body_bytes)
