"""Join tokens, which admit new brokers to a secured cluster.

A valid token yields the key of the cluster's CA, since the new broker will hold the cluster's data anyway.
"""

from collections.abc import Iterable
from itertools import zip_longest
from typing import Annotated
from uuid import UUID

from msgspec import Meta, Struct
from starlette.requests import Request

from engine.admin.auth import JOIN
from engine.admin.body import read_as, schema_error
from engine.admin.errors import ApiError
from engine.admin.routing import Routes
from engine.tls.joins import BrokerJoins, JoinRequest

VALID_S_MAX = 7 * 86_400
ADDRESSES_MAX = 64
"""Addresses in a token. This many of the greatest length stay within a token's maximum size."""
Address = Annotated[str, Meta(min_length=1, max_length=300)]

routes = Routes()


class NewToken(Struct, forbid_unknown_fields=True):
    """A token's lifetime, and the Admin API addresses at which it can be redeemed."""

    valid_s: Annotated[int, Meta(gt=0, le=VALID_S_MAX)]
    addresses: Annotated[list[Address], Meta(min_length=1)]


class Join(Struct, forbid_unknown_fields=True):
    """A `JoinRequest` with its binary fields in hexadecimal."""

    cluster: str
    node: str
    ends: Annotated[int, Meta(ge=0, lt=2**48)]
    proof: str
    request: str


def token_addresses(addresses: Iterable[str]) -> list[str]:
    """Select a token's addresses from each host in turn, so that the shards of a dead host do not delay a join."""
    by_host: dict[str, list[str]] = {}
    for address in addresses:
        by_host.setdefault(address.rpartition(":")[0], []).append(address)
    return [address for turn in zip_longest(*by_host.values()) for address in turn if address][:ADDRESSES_MAX]


def _require_tls(request: Request) -> None:
    if request.url.scheme != "https":
        raise ApiError(400, "join tokens are issued and accepted over TLS only")


@routes.add("POST", "/v1/security/join_tokens")
async def create_token(request: Request, joins: BrokerJoins) -> object:
    """Create a token that admits one new broker. Requires TLS."""
    _require_tls(request)
    body = await read_as(request, NewToken)
    token, expires = await joins.token(body.valid_s, token_addresses(body.addresses))
    return {"token": token, "ends": expires}


@routes.add("POST", JOIN)
async def join(request: Request, joins: BrokerJoins) -> object:
    """Redeem a join token for a broker certificate. Requires TLS, but no user."""
    _require_tls(request)
    body = await read_as(request, Join)
    try:
        cluster, node, proof = UUID(hex=body.cluster), UUID(hex=body.node), bytes.fromhex(body.proof)
    except ValueError:
        raise schema_error("cluster, node and proof must be hexadecimal") from None
    parsed = JoinRequest(cluster=cluster, node=node, ends=body.ends, proof=proof, request=body.request)
    return dict(await joins.join(parsed, "?" if request.client is None else request.client.host))
