cimport cython

cimport engine.wire.buffers as buffers
cimport engine.wire.checksum as checksum

cdef long long _FRAME_START


@cython.locals(total="long long", entry=tuple)
cpdef long long frame_bytes(list entries) except -1

@cython.locals(start=Py_ssize_t, end=Py_ssize_t, crc="long long", parts=list)
cpdef encode_frames(bytearray out, Py_ssize_t at, long long sequence, list entries)
