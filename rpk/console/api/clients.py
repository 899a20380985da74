"""The busiest clients of a cluster."""

from itertools import islice
from typing import TypedDict

from rpk.client.members import members
from rpk.client.traffic import Client, Usage, by_client, costliest_api, fetch_traffic, per_second
from rpk.console.api.overview import connect_for_polling
from rpk.console.call import Call, Params
from rpk.out.errors import AuthError

CLIENTS_MAX = 10


class ClientRow(TypedDict):
    """A client's rates, summed over the brokers. `client_id` is None for those that overflowed a table."""

    service: str
    user: str | None
    client_id: str | None
    top_api: str
    requests_per_s: float
    request_bytes_per_s: float
    response_bytes_per_s: float
    loop_percent: float


class BusiestClients(TypedDict):
    """`clients` is None if the user may not list connections, or if no broker measures traffic."""

    clients: list[ClientRow] | None
    missing: list[int]


def busiest(call: Call, _params: Params) -> BusiestClients:
    """List the clients that take the most event loop time. The brokers authorize the request."""
    try:
        with connect_for_polling(call.run) as client:
            brokers = members(client, probe_down_brokers=False)
            traffic = fetch_traffic(client, brokers)
        if len(traffic.errors) == len(brokers):
            errors = list(traffic.errors.values())
            raise next((each for each in errors if isinstance(each, AuthError)), errors[0])
    except AuthError:
        return {"clients": None, "missing": []}
    missing = sorted([*traffic.unsupported, *traffic.errors])
    rows = [_row(*each) for each in islice(by_client(traffic.rows).items(), CLIENTS_MAX)]
    return {"clients": rows if len(missing) < len(brokers) else None, "missing": missing}


def _row(client: Client, usage: list[Usage]) -> ClientRow:
    return {
        "service": client.service,
        "user": client.user,
        "client_id": client.client_id,
        "top_api": costliest_api(usage),
        "requests_per_s": per_second(usage, "request_count"),
        "request_bytes_per_s": per_second(usage, "request_bytes"),
        "response_bytes_per_s": per_second(usage, "response_bytes"),
        "loop_percent": 100 * per_second(usage, "loop_seconds"),
    }
