cimport cython

cimport engine.wire.batch_header as batch_header
cimport engine.wire.buffers as buffers
cimport engine.wire.records as wire_records

cdef int _CODEC_MASK, _CODEC_AT, _HEADER_BYTES


cdef class BatchRules:
    cdef public long long max_message_bytes
    cdef public long long max_record_bytes
    cdef public bint create_time
    cdef public long long after_max_ms
    cdef public long long before_max_ms
    cdef public bint compacted
    cdef public int codec
    cdef public bint is_restricted


cdef class CheckedBatch:
    cdef public object records
    cdef public batch_header.BatchHeader header
    cdef public object batch
    cdef public object refusal
    cdef public object admission

    cpdef tuple outcome(self)


cpdef bint needs_worker(records, BatchRules rules) except -1


@cython.locals(header=batch_header.BatchHeader, is_plain="bint", oldest="long long", newest="long long")
cpdef tuple check_batch(records, BatchRules rules, int produce_version, long long now_ms, decompressor=*)

cpdef tuple check_with_both_clocks(records, BatchRules rules, int produce_version, long long now_ms, steady_ms, decompressor=*)
