"""An encoder of write-ahead frames that shares no code with the broker's."""

import struct

from crc32c import crc32c


def encode_frame_header(sequence, log_id, segment_base, position, base_offset, payload):
    head = struct.pack(
        ">4sHHQQqQqI", b"RPWF", 1, 0, sequence, log_id, segment_base, position, base_offset, len(payload)
    )
    return head + struct.pack(">I", crc32c(head + payload))
