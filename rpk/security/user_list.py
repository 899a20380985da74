"""`rpk security user list`."""

from rpk.client.users import Users
from rpk.config.run import current
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk security user list", "list all users"),
    ("rpk security user list --no-headers", "one name per line, for scripts"),
)
OUTPUT = {"[]": "string, the name of a user"}


def command() -> None:
    """List SASL users."""
    run = current()
    names = Users(run).names()
    run.out.emit(names, Table((Column("USERNAME", "name"),), [{"name": name} for name in names]))
