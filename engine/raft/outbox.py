"""Collects the outgoing messages of all groups in a loop iteration into one frame for each peer node."""

from collections.abc import Sequence

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.codec as codec
from engine.model.ids import NodeId
from engine.raft.messages import Message
from engine.rpc.methods import Method
from engine.rpc.network import Network

Buffer = bytes | bytearray | memoryview

_RAFT = Method.RAFT.number
_COPIED_BYTES_MAX = 4096
"""A payload up to this size is copied into the frame, which is cheaper than checksumming and queueing another part."""


class _Frame:
    __slots__ = ("count", "parts", "size", "tail")

    def __init__(self) -> None:
        self.parts: list[Buffer] = [b""]  # placeholder for the header
        self.tail = bytearray()
        """The messages and small payloads that follow `parts`."""
        self.count = 0
        self.size = 0


class Outbox:
    """The pending outgoing frame for each peer node. Loop thread only."""

    __slots__ = (
        "_frame_bytes_max",
        "_frames",
        "_network",
        "dropped",
        "incarnation",
        "messages",
        "sent_nodes",
    )

    def __init__(self, network: Network, incarnation: int, frame_bytes_max: int) -> None:
        self._network = network
        self.incarnation = incarnation
        """A random id of this process, by which peers detect restarts."""
        self._frame_bytes_max = frame_bytes_max
        self._frames: dict[NodeId, _Frame] = {}
        self.sent_nodes: set[NodeId] = set()
        """Nodes that were sent a frame since this was last cleared."""
        self.messages = 0
        """Messages sent since the start."""
        self.dropped = 0
        """Frames that the network refused."""

    def __bool__(self) -> bool:
        return bool(self._frames)

    def add(
        self,
        to: NodeId,
        group: int,
        message: "Message | codec.Trim",
        payload: Sequence[Buffer] = (),
        log_start: int = 0,
    ) -> None:
        """Send `message` with its payload at the end of the loop iteration."""
        frame = self._frames.get(to)
        if frame is None:
            frame = self._frames[to] = _Frame()
        size = 0
        for part in payload:
            size += len(part)
        codec.write(frame.tail, group, message, log_start, size)
        frame.count += 1
        if size:
            if size <= _COPIED_BYTES_MAX:
                for part in payload:
                    frame.tail += part
            else:
                frame.parts.append(frame.tail)
                frame.parts.extend(payload)
                frame.tail = bytearray()
            frame.size += size
            if frame.size >= self._frame_bytes_max:
                del self._frames[to]
                self._send(to, frame)

    def send_heartbeat(self, to: NodeId) -> None:
        """Send a frame to the node, even an empty one."""
        if to not in self._frames:
            self._frames[to] = _Frame()

    def flush(self) -> None:
        if not self._frames:
            return
        frames, self._frames = self._frames, {}
        for to, frame in frames.items():
            self._send(to, frame)

    def _send(self, to: NodeId, frame: _Frame) -> None:
        frame.parts[0] = codec.encode_frame_header(self.incarnation, frame.count)
        if frame.tail:
            frame.parts.append(frame.tail)
        self.messages += frame.count
        self.sent_nodes.add(to)
        if not self._network.send_now(to, _RAFT, frame.parts):
            self.dropped += 1
