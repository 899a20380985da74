cimport cython

cimport engine.wire.buffers as buffers
cimport engine.wire.checksum as checksum
cimport engine.wire.varint as varint
cimport engine.wire.walk as walk


@cython.locals(body="bytes", count="long long", status="int", at="Py_ssize_t", last_delta="long long")
cpdef list read_entries(header, batch)

# Offsets and times stay Python integers: a base and a delta may sum to more than 64 bits.
@cython.locals(raw="const unsigned char[::1]", entries="list", end="Py_ssize_t", at="Py_ssize_t", length="long long",
               time_delta="long long", offset_delta="long long", _="long long")
cdef list _read_checked(bytes body, long long count, base_offset, base_timestamp)

@cython.locals(batch="bytearray", count="long long", delta="long long", size="Py_ssize_t", at="Py_ssize_t", length="long long")
cpdef bytearray build_entries(records, timestamp_ms)

cdef Py_ssize_t _record_length(long long offset_delta, key, value) except -1

cdef Py_ssize_t _field_bytes(field) except -1

cdef Py_ssize_t _write_field(bytearray batch, Py_ssize_t at, field) except -1

cdef Py_ssize_t _write_varint(bytearray batch, Py_ssize_t at, long long value) except -1

@cython.locals(size="int")
cdef int _varint_bytes(long long value)
