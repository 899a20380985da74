cimport cython

cimport engine.metrics.kafka as kafka_metrics
cimport engine.partition.append_checks as append_checks
cimport engine.partition.producer_replay as producer_replay
cimport engine.partition.producer_state as producer_state
cimport engine.partition.verification as txn_verification
cimport engine.partition.waiters as partition_waiters
cimport engine.storage.log as storage_log
cimport engine.storage.read_plan as read_plan
cimport engine.wire.batch_header as batch_header

cdef int _ACKS_ALL, _READ_COMMITTED, _TRANSACTIONAL


cdef class Appended:
    cdef public long long base_offset
    cdef public long long next_offset
    cdef public long long append_time_ms


cdef class Partition:
    cdef public object _clock
    cdef public int _led_epoch
    cdef bint _is_stale
    cdef object _gaps
    cdef append_checks.BatchRules _rules
    cdef object _steady_ms
    cdef public object config
    cdef public kafka_metrics.PartitionCounters counters
    cdef public bint failed
    cdef public object group
    cdef public long long high_watermark
    cdef public int leader_epoch
    cdef public bint leads
    # Untyped, because the exactly-once simulation substitutes its own log.
    cdef public object log
    cdef public object on_leadership
    cdef public producer_state.ProducerStates producers
    cdef public object topic_id
    cdef public object topic_partition
    cdef public dict verifications
    cdef public partition_waiters.Waiters waiters

    cpdef long long readable_upto(self, int isolation) except? -1

    @cython.locals(log=storage_log.Log, upto="long long", read=read_plan.LogRead)
    cpdef read_plan.LogRead read(self, long long offset, long long max_bytes, int isolation)

    cpdef bint needs_worker(self, records) except -1

    cpdef when_committed(self, long long offset, callback)

    cpdef when_durable(self, long long offset, callback)

    cpdef when_acknowledged(self, long long offset, int acks, callback)

    @cython.locals(committed="long long")
    cpdef _durable(self, storage_log.Log log)

    cpdef Appended append(self, records, int produce_version=*, int acks=*, long long now_ms=*)

    @cython.locals(rules=append_checks.BatchRules, header=batch_header.BatchHeader,
                   append_time_ms="long long", base_offset="long long", has_producer="bint",
                   known=producer_state.RememberedBatch, counters=kafka_metrics.PartitionCounters,
                   appended="Appended")
    cpdef Appended _append(self, records, int produce_version, int acks, long long now_ms)

    @cython.locals(known=producer_state.RememberedBatch)
    cdef producer_state.RememberedBatch _check_sequence(self, batch_header.BatchHeader header)

    cpdef _append_to_log(self, batch, batch_header.BatchHeader header, int acks)

    cpdef group_committed(self, long long high_watermark)

    cpdef group_durable(self, long long offset)

    cpdef group_appended(self, batch_header.BatchHeader header, batch)

    cpdef bint group_wants_commits(self) except -1
