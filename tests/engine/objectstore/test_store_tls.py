"""The store client names the reason for which it rejects a server's certificate."""

import asyncio
import ssl

import pytest

from engine.objectstore.errors import StoreError
from engine.objectstore.store import ObjectStore, StoreSettings
from engine.security.authority import new_authority, new_node

pytest.importorskip("obstore")


@pytest.mark.parametrize(
    ("server_key", "reason"),
    [
        pytest.param(lambda ca: ca, "is a CA certificate.*CA:FALSE", id="ca-flag"),
        pytest.param(lambda ca: new_node(ca, "store", ["other"]), "does not match its host name", id="name"),
        pytest.param(
            lambda _: new_node(new_authority("other"), "store", ["127.0.0.1"]),
            "is not signed by",
            id="issuer",
        ),
    ],
)
def test_rejected_certificate_is_reported_with_its_reason(tmp_path, server_key, reason):
    authority = new_authority("trusted")
    (tmp_path / "ca.pem").write_text(authority.certificate)
    (tmp_path / "server.pem").write_text("".join(server_key(authority)))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")

    async def read():
        loop = asyncio.get_running_loop()
        async with await loop.create_server(asyncio.Protocol, "127.0.0.1", 0, ssl=context) as server:
            settings = StoreSettings(
                bucket="b",
                access_key="key",
                secret_key="secret",
                api_endpoint="127.0.0.1",
                api_endpoint_port=server.sockets[0].getsockname()[1],
                trust_file=str(tmp_path / "ca.pem"),
            )
            await ObjectStore(settings, retries=0).get("k", timeout_s=60)

    with pytest.raises(StoreError, match=f"the server's certificate {reason}"):
        asyncio.run(read())
