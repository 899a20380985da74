cimport cython

cimport engine.kafka.call as kafka_call
cimport engine.partition.partition as partition_module
cimport engine.partition.timer_wheel as timer_wheel
cimport engine.wire.produce as wire_produce

cdef object _WRITE, _TOPIC
cdef int _PRODUCE


cdef class _Produce


cdef class _Response(wire_produce.ProducedPartition):
    cdef public _Produce waiting_request


cdef class _Produce:
    cdef public kafka_call.Call call
    cdef public int acks
    cdef public bint has_response
    cdef public bint leader_changed
    cdef public long long timer_bucket
    cdef public object transactional_id
    cdef public object verifications
    cdef long long now_ms
    cdef public list results
    cdef public Py_ssize_t waiting
    cdef public bint was_queued

    @cython.locals(local_partition=partition_module.Partition, number="Py_ssize_t", position="Py_ssize_t",
                   served="dict", checks="list", batches="list")
    cpdef list checks_for_worker(self, wire_produce.ProduceRequest request, list topics)

    @cython.locals(responses="list", response="_Response", position="Py_ssize_t", served="dict", batches="list")
    cpdef append_all(self, wire_produce.ProduceRequest request, list topics)

    @cython.locals(appended=partition_module.Appended)
    cdef _append(self, partition_module.Partition local_partition, _Response response, records)

    cdef _wait_for(self, _Response response)

    @cython.locals(timers=timer_wheel.TimerWheel)
    cpdef respond_or_wait(self, long long timeout_ms)

    @cython.locals(timers=timer_wheel.TimerWheel)
    cdef _end_wait(self)

    cdef _respond(self)


@cython.locals(topics="list")
cdef list _resolve_topics(partitions, wire_produce.ProduceRequest request)

cpdef _append(_Produce produce, wire_produce.ProduceRequest request, list topics)

@cython.locals(request=wire_produce.ProduceRequest, produce="_Produce", topics="list", checks="list", acks="int")
cpdef handle(kafka_call.Call call)
