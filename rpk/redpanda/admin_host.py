"""`--host`: the Admin API of one broker, by its address or its index in `admin.hosts`."""

from typing import Annotated, TypeAlias

from typer import Option

from rpk.client.admin import AdminClient, connect_to
from rpk.config.run import Run
from rpk.config.settings import ADMIN_PORT, endpoints
from rpk.out.errors import UsageError

Host: TypeAlias = Annotated[
    str,
    Option(
        "--host", metavar="HOST", help="The broker's Admin API: HOST[:PORT], or an index into admin.hosts."
    ),
]


def connect(run: Run, host: str, *, allow_several: bool = False) -> AdminClient:
    """Return a client for that broker; with `allow_several`, for a list of addresses. Raises UsageError."""
    settings = run.settings
    if host.isascii() and host.isdigit():
        known = settings.admin_addresses
        if int(host) >= len(known):
            raise UsageError(
                f"--host {host} is not an index into admin.hosts",
                cause=f"admin.hosts is {', '.join(known)}",
                hint="indexes start at 0; alternatively, specify HOST:PORT",
            )
        addresses = [known[int(host)]]
    else:
        addresses = [each.address for each in endpoints(host, ADMIN_PORT)]
    if len(addresses) != 1 and not (addresses and allow_several):
        raise UsageError(
            f"--host {host!r} must specify exactly one broker", hint="use HOST:PORT, or an index such as 0"
        )
    return connect_to(run, addresses, run.timeout_s(), dry_run=run.options.dry_run)
