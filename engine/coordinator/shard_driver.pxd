cimport cython

cimport engine.coordinator.outbox as outbox

cdef object _SERVING, _STOPPED
cdef Py_ssize_t RECORD_OVERHEAD_BYTES


@cython.final
cdef class _WritePart:
    cdef readonly outbox.Write write
    cdef readonly object records
    cdef readonly Py_ssize_t size_bytes
    cdef readonly bint is_last


cdef class ShardDriver:
    cdef readonly object shard
    cdef public object phase
    cdef readonly object log
    cdef readonly str _name
    cdef object _clock
    cdef Py_ssize_t _append_bytes_max
    cdef object _on_failure
    cdef object _on_effect
    cdef readonly dict _waiting
    cdef long long _last_token
    cdef list _queue
    cdef object _loop
    cdef bint _is_writing
    cdef bint _has_write_failed
    cdef list _appending
    cdef object _drained
    cdef object _timer
    cdef double _timer_at

    cdef _step(self, step, tuple args, dict options)

    @cython.locals(ready=outbox.Ready)
    cdef _process_ready(self)

    @cython.locals(at="Py_ssize_t", size="Py_ssize_t", part_start="Py_ssize_t", part_size="Py_ssize_t")
    cdef _enqueue(self, outbox.Write write)

    cpdef _appended(self, failure)

    cdef _end_writing(self)

    @cython.locals(part=_WritePart, count="Py_ssize_t", size="Py_ssize_t")
    cdef list _take_parts(self)

    @cython.locals(part=_WritePart)
    cpdef _written(self, list parts)


@cython.locals(part=_WritePart)
cdef list _records_of(list parts)
