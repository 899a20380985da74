"""Every operation of the console, by the name under which the page calls it.

An operation takes a `Call` and its `Params`. Queries and streams change nothing; read-only mode refuses all changes.
"""

from collections.abc import Callable, Mapping
from typing import Any

from rpk.console.api import (
    clients,
    groups,
    overview,
    produce,
    records,
    schema_ids,
    schemas,
    security,
    topic_changes,
    topics,
    transforms,
)
from rpk.console.call import Call, Plan
from rpk.console.workers import Events

QUERIES: Mapping[str, Callable[[Call, Any], Mapping[str, object]]] = {
    "features": overview.features,
    "brokers": overview.brokers,
    "broker.configs": overview.broker_configs,
    "traffic": overview.traffic,
    "clients": clients.busiest,
    "findings": overview.findings,
    "moves": overview.moves,
    "topics": topics.names,
    "topics.details": topics.details,
    "topic": topics.describe,
    "topic.configs": topics.configs,
    "topic.groups": groups.of_topic,
    "topic.storage": topics.storage,
    "record": records.get_record,
    "groups": groups.names,
    "groups.details": groups.details,
    "group": groups.describe,
    "group.why": groups.why,
    "subjects": schemas.subjects,
    "subject": schemas.subject,
    "schema": schemas.version,
    "schema.versions": schema_ids.versions,
    "schema.diff": schemas.diff,
    "schema.check": schemas.check,
    "users": security.users,
    "acls": security.acls,
    "acl.explain": security.explain,
    "transforms": transforms.deployed,
    "transform.logs": transforms.logs,
}
STREAMS: Mapping[str, Callable[[Call, Any], Events]] = {
    "records.search": records.search,
    "records.tail": records.tail,
    "records.export": records.export,
}
CHANGES: Mapping[str, Callable[[Call, Any], Plan]] = {
    "topic.create": topic_changes.create,
    "topic.configure": topic_changes.configure,
    "topic.grow": topic_changes.grow,
    "topic.empty": topic_changes.empty,
    "topic.delete": topic_changes.delete,
    "record.produce": produce.produce,
    "records.resend": produce.resend,
    "group.seek": groups.seek,
    "group.delete_offsets": groups.delete_offsets,
    "group.delete": groups.delete,
    "schema.register": schemas.register,
    "subject.level": schemas.set_level,
    "subject.delete": schemas.delete,
    "user.create": security.create_user,
    "user.delete": security.delete_user,
    "acl.create": security.create_acls,
    "acl.delete": security.delete_acl,
    "transform.change": transforms.change,
}
