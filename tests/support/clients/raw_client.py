"""A minimal asyncio Kafka client that sends single requests at a chosen API version."""

import asyncio
import struct
from collections.abc import Mapping

from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.header import is_flexible
from tests.support.clients.raw_kafka import frame


class Connection:
    """One client connection; one request at a time."""

    def __init__(self, bootstrap: str, client_id: str) -> None:
        self.host, _, port = bootstrap.partition(":")
        self.port = int(port)
        self.client_id = client_id

    async def open(self) -> Connection:
        self.reader, self.writer = await asyncio.open_connection(self.host, self.port)
        return self

    async def ask(self, key: ApiKey, version: int, body: Mapping[str, object]) -> cold.Message:
        request = frame(key, version, body, self.client_id)
        self.writer.write(struct.pack(">i", len(request)) + request)
        (size,) = struct.unpack(">i", await self.reader.readexactly(4))
        response = await self.reader.readexactly(size)
        return cold.decode_response(key, version, response, 5 if is_flexible(key, version) else 4)
