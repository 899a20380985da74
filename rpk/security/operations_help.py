"""`rpk security acl --help-operations`: the ACL operations that common tasks need."""

from rpk.out.output import Output
from rpk.out.tables import Column

_OPERATIONS_BY_TASK = (
    ("produce", "write", "topic"),
    ("produce in transactions", "write", "topic and transactional id"),
    ("consume", "read", "topic"),
    ("consume in a group", "read", "topic and group"),
    ("list topics and their offsets", "describe", "topic"),
    ("create a topic", "create", "topic or cluster"),
    ("add partitions", "alter", "topic"),
    ("delete a topic or its records", "delete", "topic"),
    ("describe a group", "describe", "group"),
    ("delete a group", "delete", "group"),
    ("read configs", "describe_configs", "topic or cluster"),
    ("change configs", "alter_configs", "topic or cluster"),
    ("list ACLs", "describe", "cluster"),
    ("change ACLs and users", "alter", "cluster"),
)


def show(out: Output) -> None:
    """Print the table."""
    keys = ("task", "operation", "resource")
    out.table(
        [Column(key.upper(), key) for key in keys],
        [dict(zip(keys, row, strict=True)) for row in _OPERATIONS_BY_TASK],
    )
    out.notice("rpk security acl explain shows why an operation is allowed or denied")
