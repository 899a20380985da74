cimport cython

cimport engine.partition.delayed_fetch as delayed_fetch
cimport engine.wire.fetch as wire_fetch


cdef class SessionPartition:
    cdef public tuple key
    cdef public wire_fetch.FetchPartition asked
    cdef public object turn
    cdef public object watch
    cdef public long long high_watermark
    cdef public long long last_stable_offset
    cdef public long long log_start_offset

    cpdef bint changed(self, wire_fetch.FetchedPartition answer) except -1


cdef class _Watch(delayed_fetch.DelayedFetch):
    cdef SessionPartition _entry
    cdef FetchSession _session
    cdef public object partition


cdef class FetchSession:
    cdef dict _active
    cdef object _assumed
    cdef bint _is_closed
    cdef object _turns
    cdef public double created_s
    cdef public int epoch
    cdef public dict partitions
    cdef public int session_id
    cdef public double used_s
    cdef public bint uses_topic_ids
    cdef public dict waiting

    @cython.locals(item=wire_fetch.FetchPartition, known=SessionPartition)
    cpdef update(self, wire_fetch.FetchRequest request)

    cpdef served(self, SessionPartition entry)

    cpdef list active(self)

    @cython.locals(entry=SessionPartition)
    cpdef watch(self, tuple key, partition)

    @cython.locals(watch=_Watch)
    cpdef activate(self, SessionPartition entry)

    cpdef assume(self, conditions)


cdef class FetchContext:
    cdef bint _incremental
    cdef public object error_code
    cdef public wire_fetch.FetchRequest request
    cdef public FetchSession session
    cdef public int session_id

    @cython.locals(entry=SessionPartition)
    cpdef list asked(self)

    @cython.locals(topics="dict", session=FetchSession, key="tuple", answer=wire_fetch.FetchedPartition,
                   known=SessionPartition, changed="bint")
    cpdef dict answers(self, read)


cdef _topic(name, topic_id)
