cimport cython

cimport engine.wire.varint as varint
cimport engine.wire.walk as walk

cdef int _DENSE, _NO_KEY


# The times stay Python integers: a hostile base and delta may sum to more than 64 bits.
@cython.locals(raw="const unsigned char[::1]", length="long long", end="Py_ssize_t", attributes="int",
               offset_delta="long long", count="long long", base_timestamp="object", timestamp_delta="object")
cdef tuple _read_record(bytes body, Py_ssize_t at, header, append_time)

@cython.locals(raw="const unsigned char[::1]", length="long long", stop="Py_ssize_t")
cdef tuple _read_bytes(bytes body, Py_ssize_t at, Py_ssize_t end)

cdef tuple _read_headers(bytes body, Py_ssize_t at, Py_ssize_t end, long long count)

@cython.locals(flags="int", status="int", index="long long", offset="long long", oldest="long long", newest="long long")
cpdef (long long, long long) check_body(
    body, Py_ssize_t at, long long count, long long base_timestamp, key_required
) except *

@cython.locals(at="Py_ssize_t", status="int", index="long long", offset="long long", time="long long", since="long long")
cpdef first_record_at_timestamp(batch, long long timestamp, long long start_offset)
