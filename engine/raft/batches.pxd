cimport cython

cimport engine.wire.batch_header as batch_header
from engine.raft.entries cimport Run

cdef long long _HEADER_BYTES, _OVERHEAD_BYTES, _MAGIC


@cython.locals(batches=list, header=batch_header.BatchHeader)
cpdef list split_run(payload, Run run)

@cython.locals(batches=list, at=Py_ssize_t, end=Py_ssize_t, size="long long", header=batch_header.BatchHeader)
cpdef list split(payload, long long offset_min, bint checked=*)

@cython.locals(missing="long long", header=batch_header.BatchHeader)
cpdef bint has_removed_records(list batches, Run run) except -1
