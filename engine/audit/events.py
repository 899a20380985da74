"""Audit events and their JSON encoding: OCSF 1.0.0 (schema.ocsf.io), with the fields that Redpanda sets.

| class_uid | event | activity_id |
|---|---|---|
| 3002 | a successful or failed authentication | 1 |
| 6002 | auditing started or stopped on this broker | 3, 4 |
| 6003 | a request | 1 create, 2 read, 3 update, 4 delete, 99 other |
"""

import json
from typing import NamedTuple

LOGIN, LIFECYCLE, REQUEST = 3002, 6002, 6003
CREATE, READ, UPDATE, DELETE, OTHER = 1, 2, 3, 4, 99
LOGON, START, STOP = 1, 3, 4
UNKNOWN, SUCCESS, FAILURE = 0, 1, 2
UNKNOWN_OUTCOME = "OUTCOME_UNKNOWN"
"""The error of a change that timed out, and may still take effect."""
SCHEMA = "1.0.0"
EVENT_OVERHEAD_BYTES = 700
"""Approximate size of an event, excluding its variable-length strings."""


class Client(NamedTuple):
    """The identity and address of the client that caused an event."""

    principal: str = ""
    host: str = ""
    port: int = 0
    """The client's port, or 0 if the events of several connections are aggregated."""
    client_id: str = ""
    listener: str = ""
    tls: bool = False


class Event(NamedTuple):
    """An audit event. Equal events within one interval are aggregated into one record with a count."""

    class_uid: int
    activity_id: int
    service: str
    """`kafka`, or the name of an HTTP API."""
    client: Client = Client()
    operation: str = ""
    """The Kafka API name, the HTTP method and path, or the authentication mechanism."""
    resources: tuple[tuple[str, str], ...] = ()
    """(resource type, name) pairs."""
    error: str = ""
    """The error name or message; empty on success."""
    change: str = ""
    """What happened to the event's only resource, as a JSON object."""
    is_dry_run: bool = False

    @property
    def size(self) -> int:
        """The approximate size in bytes, in memory and in the log."""
        names = sum(len(kind) + len(name) + 25 for kind, name in self.resources)
        client = self.client
        return (
            EVENT_OVERHEAD_BYTES
            + len(client.principal)
            + len(client.client_id)
            + len(self.operation)
            + len(self.error)
            + len(self.change)
            + names
        )


class Occurrences(NamedTuple):
    """The number of occurrences of an event, and the wall-clock times of the first and last."""

    times: int
    first_ms: int
    last_ms: int


def encode(event: Event, occurrences: Occurrences, node_id: int, version: str) -> bytes:
    """Encode an event as the value of an audit record."""
    client = event.client
    body: dict[str, object] = {
        "category_uid": event.class_uid // 1000,
        "class_uid": event.class_uid,
        "type_uid": event.class_uid * 100 + event.activity_id,
        "activity_id": event.activity_id,
        "severity_id": 1,
        "time": occurrences.first_ms,
        "metadata": {
            "version": SCHEMA,
            "product": {"name": "rpk", "vendor_name": "rpk", "version": version, "uid": str(node_id)},
        },
        "status_id": {"": SUCCESS, UNKNOWN_OUTCOME: UNKNOWN}.get(event.error, FAILURE),
    }
    if event.error:
        body["status_detail"] = event.error
    if occurrences.times > 1:
        body |= {
            "count": occurrences.times,
            "start_time": occurrences.first_ms,
            "end_time": occurrences.last_ms,
        }
    if event.class_uid == LIFECYCLE:
        return _json({**body, "app": {"name": "audit log", "uid": str(node_id)}})
    user = {"name": client.principal.removeprefix("User:"), "type_id": 1}
    body["src_endpoint"] = {"ip": client.host, "port": client.port, "name": client.client_id}
    body["dst_endpoint"] = {"svc_name": f"{event.service} {client.listener}".strip()}
    if event.class_uid == LOGIN:
        body |= {
            "auth_protocol": event.operation,
            "auth_protocol_id": 99,
            "is_cleartext": not client.tls and event.operation in {"PLAIN", "BASIC", "OAUTHBEARER"},
            "is_mfa": False,
            "service": {"name": event.service},
            "user": user,
        }
        return _json(body)
    body |= {
        "api": {"operation": event.operation, "service": {"name": event.service}},
        "actor": {"user": user},
        "resources": [{"type": kind, "name": name} for kind, name in event.resources],
    }
    if event.change or event.is_dry_run:
        body["unmapped"] = {"change": json.loads(event.change or "null"), "dry_run": event.is_dry_run}
    if event.service != "kafka":
        method, _, path = event.operation.partition(" ")
        body["http_request"] = {"http_method": method, "url": {"path": path}}
    return _json(body)


def _json(body: dict[str, object]) -> bytes:
    return json.dumps(body, separators=(",", ":"), ensure_ascii=False).encode("utf-8", "replace")
