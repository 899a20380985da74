"""Entry point of the table writer process, which serves requests from `engine.lakehouse.worker_process`.

Every request carries a `session` number; a session is one write cycle of one topic. Each request runs in its own
thread, so a slow catalog blocks no other session. The response is the result, or ``{"fault": reason}``, which
ends the session and discards its rows.

    open    {settings, topic, topic_id, origin, first_offsets, is_read_replica, mode, schema, spec, misfits}
            Starts a session. Returns the table's {offsets}, and possibly {needs_history}.
    add     {partition, start}, with record batches as the body
            Returns {bytes}, the approximate size of all uncommitted rows,
            or {unknown}, the IDs of schemas that must be sent first.
    schema  {number, schema}
            Supplies the schema with that ID, or null if it does not exist.
    history {schemas}
            Supplies earlier Avro schemas, to infer which branch a union column holds.
    commit  {offsets}
            Commits the rows with these offsets. Returns {rows, misfits, reason}: the numbers of
            written and invalid records, and why the latest invalid one was rejected.
    drop    {settings, topic, topic_id, misfits, mounts}
            Starts a session and drops the tables, unless they now belong to another topic.
            `mounts` is the key prefix of the topic's mount records, or null.
            Returns {denied}, the reason, if the catalog or bucket does not allow the drop.
    close   {}
            Ends the session.

In requests, `misfits` is the name of the dead-letter table, or null if there is none.
"""

import logging
import threading
from typing import Any

import msgspec

from engine.base.broker_link import BrokerLink, Request
from engine.lakehouse.settings import TableSettings
from engine.lakehouse.worker.drops import DropDenied
from engine.lakehouse.worker.reasons import storage_error_reason
from engine.lakehouse.worker.table import OffsetsChanged
from engine.lakehouse.worker.writer import Writer

NICENESS = 5
"""Gives brokers priority over this process."""


class _Sessions:
    """The open sessions. The broker limits their number and keeps at most one request per session in flight."""

    def __init__(self, broker: BrokerLink) -> None:
        self._broker = broker
        self._writers: dict[int, Writer] = {}
        self._send_lock = threading.Lock()

    def serve(self, request: Request) -> None:
        response = self._handle(request)
        if "fault" in response:
            self._writers.pop(request.head["session"], None)
        with self._send_lock:
            self._broker.respond(request, response)

    def _handle(self, request: Request) -> dict[str, Any]:
        head = request.head
        session = head["session"]
        if head["request"] == "close":
            self._writers.pop(session, None)
            return {}
        try:
            if "settings" in head:
                self._writers[session] = Writer(msgspec.convert(head["settings"], TableSettings))
            if session not in self._writers:
                return {"fault": "the table writer process was restarted"}
            response: dict[str, Any] = getattr(self._writers[session], head["request"])(head, request.body)
        except DropDenied as error:
            return {"denied": storage_error_reason(error)}
        except OffsetsChanged:
            return {"fault": "another broker wrote to the table"}
        except Exception as error:  # noqa: BLE001 - the libraries raise what they like, and the broker tries again
            return {"fault": storage_error_reason(error)}
        return response


def main() -> None:
    """Serve requests until the broker closes the connection."""
    # This goes to the broker log. The libraries' messages may quote values, and their errors reach the broker as faults.
    handler = logging.StreamHandler()
    handler.addFilter(logging.Filter("engine"))
    logging.basicConfig(level=logging.ERROR, handlers=[handler])
    broker = BrokerLink(NICENESS)
    sessions = _Sessions(broker)
    while True:
        threading.Thread(target=sessions.serve, args=(broker.receive(),), daemon=True).start()


if __name__ == "__main__":
    main()
