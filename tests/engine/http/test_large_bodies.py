"""Large HTTP responses wait for the memory of earlier ones."""

import asyncio

from engine.http import large_bodies
from engine.http.protocol import ABORT

BODY = bytes(range(251)) * 2_000


def test_large_body_is_sent_whole_with_its_length():
    messages = []

    async def send(message):
        messages.append(message)

    asyncio.run(large_bodies.LargeBodies().response(BODY, "text/plain")({}, None, send))
    start, *chunks = messages
    assert (b"content-length", b"502000") in start["headers"]
    assert b"".join(chunk["body"] for chunk in chunks) == BODY
    assert [chunk["more_body"] for chunk in chunks] == [True, True, True, False]


def test_client_that_does_not_read_is_disconnected_only_when_memory_is_short(monkeypatch):
    monkeypatch.setattr(large_bodies, "STALL_S", 0.01)

    async def scenario():
        bodies, aborted = large_bodies.LargeBodies(), asyncio.Event()
        response = bodies.response(BODY, "text/plain")
        sending = asyncio.create_task(response({ABORT: aborted.set}, None, lambda _: aborted.wait()))
        await asyncio.sleep(0)
        await bodies.wait_for_room()
        assert not aborted.is_set()
        monkeypatch.setattr(large_bodies, "UNSENT_BYTES_MAX", len(BODY) - 1)
        await bodies.wait_for_room()
        assert aborted.is_set()
        assert sending.done()

    asyncio.run(scenario())
