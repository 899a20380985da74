"""Large HTTP responses wait for the memory of earlier ones."""

import asyncio

import pytest

from engine.admin import app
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


async def stalled_download(bodies, body, chunks_read=0):
    """Start sending `body` to a client that stops reading. Return an event that is set when it is disconnected."""
    aborted, messages = asyncio.Event(), []

    async def send(message):
        messages.append(message)
        if len(messages) > chunks_read:
            await aborted.wait()

    aborted.task = asyncio.create_task(bodies.response(body, "text/plain")({ABORT: aborted.set}, None, send))
    await asyncio.sleep(0)
    return aborted


@pytest.mark.parametrize(
    ("downloads", "admitted"),
    [
        ([(BODY, 0)], True),
        ([(BODY, 0)] * 3, True),
        ([(BODY, 0), (BODY[1:], 3)], True),
        ([(BODY, 0), (BODY[1:], 0)], False),
    ],
    ids=["one body", "shared body", "nearly sent", "two bodies"],
)
def test_only_unsent_bytes_of_further_bodies_delay_a_request(monkeypatch, downloads, admitted):
    monkeypatch.setattr(large_bodies, "UNSENT_BYTES_MAX", len(BODY) // 2)

    async def scenario():
        bodies = large_bodies.LargeBodies()
        aborts = [await stalled_download(bodies, *each) for each in downloads]
        waiting = asyncio.create_task(bodies.wait_for_room())
        await asyncio.sleep(0)
        assert waiting.done() == admitted
        assert not any(each.is_set() for each in aborts)
        monkeypatch.setattr(large_bodies, "STALL_S", 0)
        await waiting

    asyncio.run(scenario())


def test_client_that_does_not_read_is_disconnected_only_when_memory_is_short(monkeypatch):
    monkeypatch.setattr(large_bodies, "STALL_S", 0)

    async def scenario():
        bodies = large_bodies.LargeBodies()
        aborted = await stalled_download(bodies, BODY)
        await bodies.wait_for_room()
        assert not aborted.is_set()
        monkeypatch.setattr(large_bodies, "UNSENT_BYTES_MAX", len(BODY) - 1)
        await bodies.wait_for_room()
        assert aborted.is_set()

    asyncio.run(scenario())


def test_admin_deadline_does_not_cover_sending(monkeypatch):
    monkeypatch.setattr(app, "REQUEST_SECONDS_MAX", 0)
    chunks = []

    async def send(message):
        if "body" in message:
            await asyncio.sleep(0)
            chunks.append(message["body"])

    serve = app._DeadlineMiddleware(large_bodies.LargeBodies().response(BODY, "text/plain"))
    asyncio.run(serve({"type": "http", "method": "GET", "path": "/metrics"}, None, send))
    assert b"".join(chunks) == BODY
