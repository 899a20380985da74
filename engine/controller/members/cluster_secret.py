"""Creation, storage and distribution of the cluster secret, with which brokers authenticate each other
(`engine.rpc.secret`).

    bootstrap   each bootstrap broker sends a random share in its description; the secret is derived from all shares
    joining     a member sends the secret to a registered broker (`Method.GET_SECRET`)
    upgrading   a cluster that was stored without a secret gets one once all its brokers run (`roll_out`);
                until then it is not required

It is stored in the file `cluster_secret`, readable only by its owner, as JSON in a `checked_file` envelope:
``{"share": hex, "secret": hex or null, "required": bool}``. A broker whose file is missing or corrupt
requests the secret from another member.
"""

import asyncio
import json
import logging
import os
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import TYPE_CHECKING
from uuid import UUID

from engine.base.errors import OperatingError
from engine.rpc.errors import MalformedMessage, RpcError
from engine.rpc.messages import SecretMessage, SecretRequest
from engine.rpc.methods import Method
from engine.rpc.secret import SECRET_BYTES, Secrets, derive_cluster_secret, unwrap, wrap
from engine.storage.checked_file import (
    FileFormat,
    read_whole,
    replace_file,
    seal,
    unseal,
    unsupported_payload_error,
)
from engine.storage.disk import Disk
from engine.storage.errors import CorruptFile

if TYPE_CHECKING:
    from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

FILE_NAME = "cluster_secret"
MAGIC = b"CLSC"
VERSION = 1
FORMAT = FileFormat(FILE_NAME, MAGIC, VERSION)
REQUEST_TIMEOUT_MS = 2_000
FETCH_SECONDS_MAX = 10.0
FETCH_RETRY_S = 0.1
ROLL_OUT_S = 1.0
ROLL_OUT_S_MAX = 30.0
"""The upper bound of the exponential backoff between attempts to send the secret to all brokers."""
_SALT_BYTES = 16


class SecretRefused(OperatingError):
    """The cluster secret was not sent to a broker, or not accepted from one."""


class ClusterSecret:
    """The local copy of the cluster secret. Call `load` before the broker listens. Event loop thread only."""

    def __init__(
        self,
        network: RpcNetwork,
        disk: Disk,
        directory: Path,
        host_uuid: UUID,
        is_member: Callable[[UUID], bool],
    ) -> None:
        """`is_member` returns whether the broker with a host uuid belongs to the cluster."""
        self._is_member = is_member
        self._network = network
        self._disk = disk
        self._path = str(directory / FILE_NAME)
        self._host_uuid = host_uuid
        self._share = b""
        self._saved = False
        self._others: dict[str, object] = {}

    @property
    def _secrets(self) -> Secrets:
        return self._network.secrets

    # ---- the file

    def load(self, *, is_new: bool) -> None:
        """Read the file. `is_new` means that this broker is not in a cluster yet. Raises `StorageError`, OSError."""
        secrets = self._secrets
        try:
            data = read_whole(self._disk, self._path)
            payload = None if data is None else bytes(unseal(MAGIC, VERSION, data, self._path))
        except CorruptFile as error:
            logger.warning("%s; requesting the cluster secret from another broker", error)
            payload = None
        if payload is None:
            secrets.required = is_new
            return
        try:
            body = json.loads(payload)
            secret = body.pop("secret")
            self._share = bytes.fromhex(body.pop("share"))
            secrets.cluster = b"" if secret is None else bytes.fromhex(secret)
            secrets.required = bool(body.pop("required"))
            self._others = body
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise unsupported_payload_error(self._path, error) from error
        self._saved = True
        if self._disk.restrict(self._path):
            logger.warning(
                "%s was readable by other users; its permissions are fixed, but whoever read it can connect to the "
                "cluster's brokers as one of them",
                self._path,
            )

    def _save(self) -> None:
        secrets = self._secrets
        body: dict[str, object] = {
            **self._others,
            "share": self._share.hex(),
            "secret": secrets.cluster.hex() or None,
            "required": secrets.required,
        }
        sealed = seal(MAGIC, VERSION, json.dumps(body).encode())
        replace_file(self._disk, self._path, sealed, private=True)
        self._saved = True

    def store(self, secret: bytes, *, required: bool) -> None:
        """Store the secret durably; an empty one means that the cluster has none yet. Raises OSError."""
        secrets = self._secrets
        if (secret, required) != (secrets.cluster, secrets.required) or not self._saved:
            secrets.cluster, secrets.required = secret, required
            self._save()

    # ---- bootstrapping and joining

    def share(self) -> str:
        """Return the share to send to the other bootstrap brokers of a new cluster. Raises OSError."""
        self._share = self._share or os.urandom(SECRET_BYTES)
        if not self._saved:
            self._save()  # the others use it, so it must survive a restart
        return self._wrapped(self._share)

    def derive(self, shares: Mapping[UUID, str]) -> None:
        """Derive the secret from all bootstrap brokers' shares, keyed by host uuid. Raises
        `MalformedMessage`, OSError.
        """
        self._share = self._share or os.urandom(SECRET_BYTES)
        others_shares = {uuid: share for uuid, share in shares.items() if uuid != self._host_uuid}
        if not others_shares and self._secrets.cluster:
            self.store(self._secrets.cluster, required=True)  # other brokers may have it already
            return
        parts = {self._host_uuid: self._share}
        for uuid, share in others_shares.items():
            parts[uuid] = self._unwrapped(share)
        self.store(derive_cluster_secret(parts[uuid] for uuid in sorted(parts)), required=True)

    async def fetch(self, host: str, port: int) -> None:
        """Request the secret from a member and store it. Raises `RpcError`, OSError."""
        request = SecretRequest(self._host_uuid)
        deadline = asyncio.get_running_loop().time() + FETCH_SECONDS_MAX
        while True:
            try:
                response = await Method.GET_SECRET.call_address(
                    self._network, host, port, request, timeout_ms=REQUEST_TIMEOUT_MS, as_guest=True
                )
                break
            except RpcError:
                # It may not have applied this broker's registration yet.
                if asyncio.get_running_loop().time() > deadline:
                    raise
                await asyncio.sleep(FETCH_RETRY_S)
        self.store(self._secret_in(response), required=response.required)

    # ---- request handlers

    def serve(self) -> None:
        """Register the RPC handlers."""
        Method.GET_SECRET.serve(self._network, self._get)
        Method.SET_SECRET.serve(self._network, self._set)

    async def _get(self, _sender: int, request: SecretRequest) -> SecretMessage:
        if not self._is_member(request.uuid):
            raise SecretRefused(f"no broker with the host uuid {request.uuid} is registered")
        return self._message()

    async def _set(self, _sender: int, message: SecretMessage) -> None:
        secret = self._secret_in(message)
        secrets = self._secrets
        if secrets.required and secrets.cluster != secret:
            raise SecretRefused("this broker has a different cluster secret")
        self.store(secret, required=message.required or secrets.required)

    def _message(self) -> SecretMessage:
        secrets = self._secrets
        secret = self._wrapped(secrets.cluster) if secrets.cluster else None
        return SecretMessage(secret, secrets.required)

    def _secret_in(self, message: SecretMessage) -> bytes:
        """Return the message's secret; empty if the cluster has none yet. Raises `MalformedMessage`."""
        return b"" if message.secret is None else self._unwrapped(message.secret)

    def _wrapped(self, secret: bytes) -> str:
        return wrap(secret, self._secrets.join, os.urandom(_SALT_BYTES)).hex()

    def _unwrapped(self, wrapped: str) -> bytes:
        try:
            return unwrap(bytes.fromhex(wrapped), self._secrets.join)
        except ValueError as error:
            raise MalformedMessage("a secret that is not hexadecimal") from error

    # ---- upgrading

    async def roll_out(self, leads: Callable[[], bool], others: Callable[[], Collection[int]]) -> None:
        """Run until cancelled. While controller leader, send the secret to all brokers and then make it mandatory."""
        pause, settled = ROLL_OUT_S, False
        while True:
            await asyncio.sleep(pause)
            if not leads():
                pause, settled = ROLL_OUT_S, False
            elif not settled:
                settled = await self._distribute(others())
                pause = ROLL_OUT_S if settled else min(2 * pause, ROLL_OUT_S_MAX)

    async def _distribute(self, others: Collection[int]) -> bool:
        """Distribute the secret, and return whether all brokers now have and require it."""
        secrets = self._secrets
        try:
            if not secrets.cluster:
                self.store(os.urandom(SECRET_BYTES), required=False)
            if not await self._send_to_all(others):
                return False
            if not secrets.required:
                self.store(secrets.cluster, required=True)
                logger.info("all brokers have the cluster secret: connections between brokers now require it")
                return await self._send_to_all(others)
        except OSError as error:
            logger.warning("cannot write the cluster secret to %s: %s", self._path, error.strerror)
            return False
        return True

    async def _send_to_all(self, others: Collection[int]) -> bool:
        return all(await asyncio.gather(*(self._send(node) for node in others)))

    async def _send(self, node_id: int) -> bool:
        try:
            await Method.SET_SECRET.call(
                self._network, node_id, self._message(), timeout_ms=REQUEST_TIMEOUT_MS
            )
        except RpcError as error:
            logger.info("cannot send the cluster secret to broker %d: %s", node_id, error)
            return False
        return True
