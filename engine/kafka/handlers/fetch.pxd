cimport cython

cimport engine.kafka.call as kafka_call
cimport engine.metrics.kafka as kafka_metrics
cimport engine.net.turns as net_turns
cimport engine.partition.delayed_fetch as delayed_fetch
cimport engine.partition.partition as partition_module
cimport engine.storage.log as storage_log
cimport engine.storage.read_plan as read_plan
cimport engine.wire.fetch as wire_fetch

cdef int _COPIED_BYTES_MAX, _STEP_BYTES_MIN, _UNCACHED_BYTES_MAX


cdef class _Fetch(delayed_fetch.DelayedFetch):
    cdef list _archived
    cdef dict _waiting_for
    cdef dict _available_bytes
    cdef long long _bytes_max
    cdef list _caught_up
    cdef long long _charged_bytes
    cdef object _context
    cdef bint _follower_fetching
    cdef long long _read_bytes
    cdef bint _is_timed_out
    cdef bint _must_respond_now
    cdef double _idle_s
    cdef double _parked_at_s
    cdef int _isolation
    cdef dict _loading
    cdef object _loads
    cdef int _disk_waits
    cdef list _session_responses
    cdef int _min_bytes
    cdef list _partitions
    cdef bint _read_committed
    cdef list _reads
    cdef wire_fetch.FetchRequest _request
    cdef list _requested
    cdef dict _served
    cdef object _session
    cdef int _topic_error
    cdef object _topic_name
    cdef dict _topics
    cdef Py_ssize_t _next_partition
    cdef Py_ssize_t _next_topic
    cdef list _session_partitions
    cdef net_turns.Turns _turns
    cdef public kafka_call.Call call

    cdef start(self)

    cdef bint _needs_disk(self) except -1

    @cython.locals(number="Py_ssize_t")
    cdef _park(self, int wait_ms)

    cdef _stop_waiting(self)

    cdef _read_again(self)

    cdef bint _read(self) except -1

    cdef bint _read_step(self) except -1

    cdef bint _ends_step(self, wire_fetch.FetchedPartition result) except -1

    @cython.locals(responses="list", requested="list", number="Py_ssize_t", result=wire_fetch.FetchedPartition)
    cdef bint _read_topics(self) except -1

    cdef _begin_session_read(self, session)

    @cython.locals(entry=wire_fetch.FetchPartition, number="Py_ssize_t", result=wire_fetch.FetchedPartition)
    cdef bint _read_session(self) except -1

    cdef bint _may_become_idle(
        self, partition_module.Partition partition, wire_fetch.FetchPartition entry, wire_fetch.FetchedPartition result
    ) except -1

    cdef _select_topic(self, topic)

    @cython.locals(partition=partition_module.Partition, result=wire_fetch.FetchedPartition)
    cdef wire_fetch.FetchedPartition _partition_response(self, wire_fetch.FetchPartition entry)

    @cython.locals(log=storage_log.Log, offset="long long", stable="long long", readable="long long", limit="long long",
                   result=wire_fetch.FetchedPartition)
    cdef wire_fetch.FetchedPartition _read_one(
        self, partition_module.Partition partition, wire_fetch.FetchPartition entry, long long remaining
    )

    @cython.locals(size="long long", next_offset="long long", read=read_plan.LogRead)
    cdef wire_fetch.FetchedPartition _read_records(
        self, partition_module.Partition partition, wire_fetch.FetchPartition entry, wire_fetch.FetchedPartition result,
        long long limit, long long offset,
    )

    cdef _count_fetched(self, partition_module.Partition partition, long long size)

    @cython.locals(call=kafka_call.Call, partition=partition_module.Partition)
    cdef _count_traffic(self)

    @cython.locals(call=kafka_call.Call, responses="dict")
    cdef _send_response(self)


@cython.locals(chunks="list", size="Py_ssize_t", metrics=kafka_metrics.KafkaMetrics)
cdef _respond(kafka_call.Call call, wire_fetch.FetchResponse response, double idle_s=*)

@cython.locals(request=wire_fetch.FetchRequest)
cpdef handle(kafka_call.Call call)
