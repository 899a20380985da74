"""Intercepts the frames of a Raft outbox, whose methods cannot be patched when it is compiled."""

from types import SimpleNamespace

from engine.raft import codec


def mute(outbox):
    """Drop every frame from now on."""
    outbox._network = SimpleNamespace(send_now=lambda *_: True)


def rewrite(outbox, sender, change):
    """Send `change(group, message)` in place of each message."""
    network = outbox._network

    def send_now(to, method, parts):
        incarnation, messages = codec.decode(memoryview(b"".join(parts)), sender, to)
        parts = [codec.encode_frame_header(incarnation, len(messages))]
        for each in messages:
            message = change(each.group, each.message)
            parts += [codec.encode(each.group, message, each.log_start, len(each.payload)), each.payload]
        return network.send_now(to, method, parts)

    outbox._network = SimpleNamespace(send_now=send_now)
