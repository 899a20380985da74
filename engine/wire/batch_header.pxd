cimport cython

cimport engine.wire.buffers as buffers
cimport engine.wire.checksum as checksum

cdef bint _COMPILED
# Sums with these have 64 bits: a batch length may be any i32.
cdef long long _HEADER_BYTES, _OVERHEAD_BYTES, _ATTRIBUTES_AT, _CRC_MASK
cdef int _MAGIC, _CODEC_MASK, _LOG_APPEND_TIME, _TRANSACTIONAL, _CONTROL


cdef class BatchHeader:
    cdef public long long base_offset
    cdef public int batch_length
    cdef public int leader_epoch
    cdef public int magic
    cdef public unsigned int crc
    cdef public int attributes
    cdef public int last_offset_delta
    cdef public long long base_timestamp
    cdef public long long max_timestamp
    cdef public long long producer_id
    cdef public int producer_epoch
    cdef public int base_sequence
    cdef public int record_count


@cython.locals(header="BatchHeader", fields=cython.p_const_uchar)
cpdef BatchHeader parse_header(buf, Py_ssize_t at=*)

@cython.locals(last="Py_ssize_t", base_offset="long long", length="int", delta="int", has_empty="bint",
               fields=cython.p_const_uchar)
cpdef tuple scan_headers(buf, Py_ssize_t at, long long offset, long long offset_end)

@cython.locals(end="Py_ssize_t")
cpdef bint crc_matches(buf, Py_ssize_t at, BatchHeader header) except -1

@cython.locals(size="Py_ssize_t", total="long long", header="BatchHeader")
cpdef BatchHeader check_produce_batch(records, long long max_bytes, int produce_version=*)

@cython.locals(attributes="int", codec="int")
cdef _check_fields(BatchHeader header, int produce_version)

cpdef stamp(buf, Py_ssize_t at, long long base_offset, int leader_epoch)

@cython.locals(end="Py_ssize_t")
cpdef stamp_max_timestamp(buf, Py_ssize_t at, long long timestamp_ms)
