"""A threaded fake Kafka broker with just enough protocol to test how rpk connects, and with configurable
faults.

Tests supply handlers for further APIs, using kafka-python's message classes:

    FakeBroker(topics=("t",), handlers={ListGroupsRequest: lambda request: ListGroupsResponse(error_code=31, …)})
"""

import base64
import contextlib
import hashlib
import hmac
import socket
import ssl
import struct
import threading
import uuid
from pathlib import Path

from kafka.protocol.metadata import ApiVersionsRequest, ApiVersionsResponse, MetadataRequest, MetadataResponse
from kafka.protocol.sasl import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
    SaslHandshakeRequest,
    SaslHandshakeResponse,
)

TLS = Path(__file__).parents[2] / "data" / "tls"


class FakeBroker:
    """A context manager that runs a fake broker on loopback.

    mechanisms: SASL mechanisms. SASL is required if there are any, and rejected otherwise.
    password: the password of every user.
    tls: True for the test certificate, or the paths of a certificate and its key.
    advertised: the (host, port) to report in metadata instead of the real one.
    raw_response: raw bytes to send in response to a connection's first bytes.
    silent: never respond.
    close_after, silent_after: disconnect, or stop responding, after this many responses on a connection.
    topics: the names of existing topics.
    refused: Metadata error codes by topic name.
    leaders: the leader of each partition, the same for all topics.
    node_id, others: this broker's ID, and {id: (host, port)} of other brokers in its metadata.
    handlers: functions by request class. A handler returns the response, or None to disconnect.
    versions: the highest version to advertise by request class, or None to omit the API.
    """

    def __init__(
        self,
        *,
        mechanisms=(),
        password="secret",
        tls=False,
        advertised=None,
        raw_response=None,
        silent=False,
        close_after=None,
        silent_after=None,
        topics=(),
        refused=None,
        leaders=(1,),
        node_id=1,
        others=None,
        handlers=None,
        versions=None,
    ):
        self.mechanisms = mechanisms
        self.password = password
        self.advertised = advertised
        self.raw_response = raw_response
        self.silent = silent
        self.close_after = close_after
        self.silent_after = silent_after
        self.topics = topics
        self.refused = refused or {}
        self.leaders = leaders
        self.node_id = node_id
        self.others = others or {}
        self.handlers = {kind.API_KEY: (kind, handler) for kind, handler in (handlers or {}).items()}
        self.versions = {kind.API_KEY: highest for kind, highest in (versions or {}).items()}
        self.requests: list[int] = []
        self.context = None
        if tls:
            self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.context.load_cert_chain(*((TLS / "cert.pem", TLS / "key.pem") if tls is True else tls))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"
        self._threads: list[threading.Thread] = []
        self._connections: list[socket.socket] = []
        self._stop = threading.Event()
        self._may_respond = threading.Event()
        self._may_respond.set()

    def hold(self):
        """Withhold responses until `resume` is called."""
        self._may_respond.clear()
        return self

    def resume(self):
        """Resume responding, including to the requests received during `hold`."""
        self._may_respond.set()

    def __enter__(self):
        thread = threading.Thread(target=self._accept, daemon=True)
        thread.start()
        self._threads.append(thread)
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._may_respond.set()
        with socket.socket() as wake:  # accept() does not notice a close
            wake.settimeout(1)
            wake.connect_ex(("127.0.0.1", self.port))
        self._listener.close()
        for connection in self._connections:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
            connection.close()
        for thread in self._threads:
            thread.join(5)

    def _accept(self):
        while not self._stop.is_set():
            try:
                connection, _ = self._listener.accept()
            except OSError:
                return
            if self._stop.is_set():
                connection.close()
                return
            self._connections.append(connection)
            thread = threading.Thread(target=self._serve, args=(connection,), daemon=True)
            thread.start()
            self._threads.append(thread)

    def _serve(self, connection):
        try:
            if self.context is not None:
                connection = self.context.wrap_socket(connection, server_side=True)
                self._connections.append(connection)
            self._handle_requests(connection)
        except OSError, EOFError, struct.error:
            pass
        finally:
            connection.close()

    def _handle_requests(self, connection):
        if self.silent:
            self._stop.wait(30)
            return
        if self.raw_response is not None:
            connection.recv(1)
            connection.sendall(self.raw_response)
            return
        authenticated = not self.mechanisms
        scram = {}
        response_count = 0
        while not self._stop.is_set():
            if self.close_after is not None and response_count >= self.close_after:
                return
            if self.silent_after is not None and response_count >= self.silent_after:
                self._stop.wait(30)
                return
            size = int.from_bytes(_exactly(connection, 4), "big", signed=True)
            if not 0 < size < 1 << 20:  # as real brokers do with a TLS hello or an HTTP request
                return
            frame = _exactly(connection, size)
            key, version, correlation = struct.unpack(">hhi", frame[:8])
            self.requests.append(key)
            if key == ApiVersionsRequest.API_KEY:
                response, version = self._versions(version)
            elif key == SaslHandshakeRequest.API_KEY:
                mechanism = SaslHandshakeRequest.decode(frame, version=version, header=True).mechanism
                error = 0 if mechanism in self.mechanisms else 33 if self.mechanisms else 34
                response = SaslHandshakeResponse(error_code=error, mechanisms=list(self.mechanisms))
                scram = {"mechanism": mechanism}
            elif key == SaslAuthenticateRequest.API_KEY:
                sent = SaslAuthenticateRequest.decode(frame, version=version, header=True).auth_bytes
                error, message, auth_bytes, authenticated = self._authenticate(sent, scram)
                response = SaslAuthenticateResponse(
                    error_code=error, error_message=message, auth_bytes=auth_bytes
                )
            elif not authenticated:
                return
            elif key == MetadataRequest.API_KEY:
                response = self._metadata(MetadataRequest.decode(frame, version=version, header=True).topics)
            elif key in self.handlers:
                kind, auth_bytes = self.handlers[key]
                response = auth_bytes(kind.decode(frame, version=version, header=True))
                if response is None:
                    return
            else:
                return
            response.API_VERSION = version
            response.with_header(correlation_id=correlation)
            data = bytes(response.encode(header=True, framed=True))
            self._may_respond.wait(60)
            connection.sendall(data)
            response_count += 1

    def _versions(self, version):
        """Return the ApiVersions response and the version to encode it in."""
        highest = dict.fromkeys(range(48), 3) | {
            MetadataRequest.API_KEY: 12,
            SaslHandshakeRequest.API_KEY: 1,
            SaslAuthenticateRequest.API_KEY: 1,
        }
        highest |= {key: kind.max_version for key, (kind, _) in self.handlers.items()} | self.versions
        api_versions_key = ApiVersionsRequest.API_KEY
        if version > highest[api_versions_key]:
            return ApiVersionsResponse(
                error_code=35, api_keys=[(api_versions_key, 0, highest[api_versions_key])]
            ), 0
        ranges = [(key, 0, high) for key, high in highest.items() if high is not None]
        return ApiVersionsResponse(error_code=0, api_keys=ranges), version

    def _metadata(self, requested):
        brokers = {self.node_id: self.advertised or ("127.0.0.1", self.port), **self.others}
        return MetadataResponse(
            brokers=[
                MetadataResponse.MetadataResponseBroker(node_id=node, host=host, port=port, rack=None)
                for node, (host, port) in brokers.items()
            ],
            cluster_id="fake",
            controller_id=self.node_id,
            topics=list(
                map(self._topic, self.topics if requested is None else [each.name for each in requested])
            ),
        )

    def _topic(self, name):
        kind = MetadataResponse.MetadataResponseTopic
        error = self.refused.get(name, 0 if name in self.topics else 3)
        partitions = [
            kind.MetadataResponsePartition(
                partition_index=index,
                leader_id=leader,
                leader_epoch=0,
                replica_nodes=[leader],
                isr_nodes=[leader],
            )
            for index, leader in enumerate(() if error else self.leaders)
        ]
        return kind(
            error_code=error,
            name=name,
            topic_id=uuid.UUID(int=7),
            partitions=partitions,
            authorized_operations=set(),
        )

    def _authenticate(self, message, scram):
        refused = (58, "Invalid credentials", b"", False)
        if scram.get("mechanism") == "PLAIN":
            return (0, None, b"", True) if message.split(b"\0")[2] == self.password.encode() else refused
        name = "sha512" if scram["mechanism"].endswith("512") else "sha256"
        fields = dict(part.split("=", 1) for part in message.decode().split(",") if "=" in part)
        if "first" not in scram:
            scram["bare"] = message.decode()[3:]
            scram["first"] = f"r={fields['r']}SERVER,s={base64.b64encode(b'salt').decode()},i=4096"
            return 0, None, scram["first"].encode(), False
        salted = hashlib.pbkdf2_hmac(name, self.password.encode(), b"salt", 4096)
        stored = hashlib.new(name, hmac.digest(salted, b"Client Key", name)).digest()
        text = f"{scram['bare']},{scram['first']},{message.decode().rsplit(',p=', 1)[0]}".encode()
        signature = hmac.digest(stored, text, name)
        client_key = bytes(a ^ b for a, b in zip(base64.b64decode(fields["p"]), signature, strict=True))
        if hashlib.new(name, client_key).digest() != stored:
            return refused
        final = hmac.digest(hmac.digest(salted, b"Server Key", name), text, name)
        return 0, None, b"v=" + base64.b64encode(final), True


def _exactly(connection, count):
    data = b""
    while len(data) < count:
        part = connection.recv(count - len(data))
        if not part:
            raise EOFError
        data += part
    return data
