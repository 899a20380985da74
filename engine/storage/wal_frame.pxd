cimport engine.wire.buffers as buffers
cimport engine.wire.checksum as checksum

cdef bytes _BLANK_FRAME_HEADER

cpdef bytearray encode_frame_header(long long sequence, long long log_id, long long segment_base, long long position,
                                    long long base_offset, payload)
