cimport cython

cimport engine.wire.batch_header as batch_header

cdef object _pack_batch
cdef int _CONTROL
cdef Py_ssize_t _BATCH_BYTES, _WINDOW_BYTES


cdef class RememberedBatch:
    cdef public int base_sequence
    cdef public int last_sequence
    cdef public long long base_offset
    cdef public long long next_offset
    cdef public long long timestamp


cdef class ProducerEntry:
    cdef public int epoch
    cdef public int coordinator_epoch
    cdef public int last_sequence
    cdef public bytes window
    cdef public long long last_timestamp_ms


cdef class ProducerStates:
    cdef public dict _entries
    cdef public Py_ssize_t _producers_max
    cdef public object transactions
    cdef public bint omits_unreadable

    @cython.locals(entry="ProducerEntry", batch="RememberedBatch", epoch="int",
                   base_sequence="int", last_sequence="int")
    cpdef RememberedBatch check(self, batch_header.BatchHeader header)

    cpdef long long missing_before(self, batch_header.BatchHeader header)

    @cython.locals(entry="ProducerEntry", window=bytes)
    cpdef record(self, batch_header.BatchHeader header, long long timestamp, long long now_ms)

    @cython.locals(entry="ProducerEntry")
    cpdef list idle_since(self)

    @cython.locals(entry="ProducerEntry", gone=list)
    cpdef Py_ssize_t expire(self, long long before_ms, object count_max=*) except -1
