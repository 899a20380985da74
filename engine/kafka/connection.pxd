cimport cython

cimport engine.kafka.call as kafka_call
cimport engine.kafka.traffic as kafka_traffic
cimport engine.metrics.kafka as kafka_metrics
cimport engine.net.connection as net_connection
cimport engine.wire.message_codec as message_codec

cdef int _SASL_HANDSHAKE, _REQUEST, _RESPONSE
cdef object _PEER_CLOSED
cdef dict _SCOPES, _codecs

cdef message_codec.MessageCodec _codec(kafka_call.Call call, int kind)


cdef class KafkaConnection(net_connection.FrameConnection):
    cdef public object services
    cdef public object session
    cdef public object permissions
    cdef public object login
    cdef public bint login_required
    cdef public int throttle_ms
    cdef public object meters
    cdef public long long stale_metadata_lookups
    cdef public long long stale_coordinator_lookups
    cdef public object wrong_broker
    cdef public dict on_lost
    cdef public kafka_traffic.ConnectionTraffic traffic
    cdef object _dispatch
    cdef int _api_key
    cdef int _api_version
    cdef object _api
    cdef object _hot_handler
    cdef bint _counted_as_open
    cdef double _busy_since

    @cython.locals(call=kafka_call.Call, metrics=kafka_metrics.KafkaMetrics, api_key="int")
    cpdef frame_received(self, bytearray frame)

    cdef _find_api(self, kafka_call.Call call)

    @cython.locals(exchange=object)
    cdef _start_cold(self, api, kafka_call.Call call)

    cdef _respond_cold(self, kafka_call.Call call, bytes body)
