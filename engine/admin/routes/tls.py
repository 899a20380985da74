"""The local broker's certificate, and whether its listeners accept plaintext, TLS or both."""

from collections.abc import Mapping
from typing import Annotated, Any

from msgspec import UNSET, Meta, Struct, UnsetType
from starlette.requests import Request

from engine.admin.body import read_as, schema_error
from engine.admin.errors import ApiError
from engine.admin.routing import Routes
from engine.admin.services.state import ClusterView
from engine.tls.listeners import BrokerTls

Text = Annotated[str, Meta(min_length=1)]
Seconds = Annotated[float, Meta(gt=0, le=86_400)]
STORED_MODES = {"disabled": "open", "optional": "both", "required": "closed"}
"""Maps each TLS mode to the name that brokers store, and report in their TLS status."""

routes = Routes()


class Certificate(Struct, forbid_unknown_fields=True):
    """A certificate with its chain, and the CAs to trust, in PEM."""

    certificate: Text
    authorities: Text


class Renewal(Struct, forbid_unknown_fields=True):
    """Host names and IP addresses to add to those of the current certificate."""

    names: Annotated[list[Annotated[str, Meta(min_length=1, max_length=253)]], Meta(max_length=100)] = []


class Signer(Struct, forbid_unknown_fields=True):
    """The cluster's CA certificate and its key, in PEM."""

    certificate: Text
    key: Text


class Modes(Struct, forbid_unknown_fields=True):
    """New TLS modes. After `revert_after_s` the previous modes return, unless the request is repeated without it."""

    kafka: str | UnsetType = UNSET
    admin: str | UnsetType = UNSET
    rpc: str | UnsetType = UNSET
    revert_after_s: Seconds | None = None


@routes.add("GET", "/v1/security/tls")
async def tls_status(tls: BrokerTls, state: ClusterView) -> object:
    """Report this broker's certificate, trusted CAs and TLS modes."""
    return {"node_id": state.node_id, **await tls.status()}


@routes.add("DELETE", "/v1/security/tls")
async def disable_tls(tls: BrokerTls) -> None:
    """Accept plaintext connections only, and delete the managed certificate."""
    await tls.delete()


@routes.add("POST", "/v1/security/tls/request")
async def request_certificate(tls: BrokerTls) -> object:
    """Generate a private key and return a certificate signing request for it."""
    return {"request": await tls.request()}


@routes.add("PUT", "/v1/security/tls/certificate")
async def install_certificate(request: Request, tls: BrokerTls) -> None:
    """Install a certificate and the CAs to trust."""
    body = await read_as(request, Certificate)
    await tls.install(body.certificate, body.authorities)


@routes.add("POST", "/v1/security/tls/renew")
async def renew_certificate(request: Request, tls: BrokerTls) -> None:
    """Replace this broker's key and certificate, signing with the stored CA key."""
    await tls.renew((await read_as(request, Renewal)).names)


@routes.add("PUT", "/v1/security/tls/signer")
async def set_signer(request: Request, tls: BrokerTls) -> None:
    """Store the cluster's CA and its key, to renew certificates and admit brokers. Requires TLS."""
    if request.url.scheme != "https":
        raise ApiError(400, "a CA key is accepted over TLS only")
    body = await read_as(request, Signer)
    await tls.set_signer(body.certificate, body.key)


@routes.add("DELETE", "/v1/security/tls/signer")
async def delete_signer(tls: BrokerTls) -> None:
    """Delete the stored CA key."""
    await tls.set_signer("", "")


@routes.add("GET", "/v1/security/tls/mode")
async def get_modes(tls: BrokerTls) -> object:
    """Report the TLS mode of `kafka`, `admin` and `rpc`, and when a temporary change reverts."""
    status: Mapping[str, Any] = await tls.status()
    names = {stored: name for name, stored in STORED_MODES.items()}
    return {**{api: names[mode] for api, mode in status["doors"].items()}, "reverts_at": status["reopens_at"]}


@routes.add("PUT", "/v1/security/tls/mode")
async def set_modes(request: Request, tls: BrokerTls) -> None:
    """Set TLS to `disabled`, `optional` or `required` for `kafka`, `admin` and `rpc`; `revert_after_s` makes it temporary."""
    body = await read_as(request, Modes)
    modes = {api: mode for api in ("kafka", "admin", "rpc") if (mode := getattr(body, api)) is not UNSET}
    for api, mode in modes.items():
        if mode not in STORED_MODES:
            raise schema_error(f"{api} must be one of {', '.join(STORED_MODES)}")
    await tls.set_modes({api: STORED_MODES[mode] for api, mode in modes.items()}, body.revert_after_s)
