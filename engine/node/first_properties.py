"""Sets a new cluster's bootstrap properties once, normally on the bootstrap broker that leads the controller.

If the leader has none (only some brokers have a bootstrap file), the other brokers submit theirs after a few
seconds.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress

from engine.base.errors import OperatingError
from engine.config.cluster_config import ClusterConfig
from engine.config.errors import ConfigError
from engine.config.first_start import first_start_properties
from engine.config.node_config import NodeConfig
from engine.config.property import PropertyValue
from engine.controller.errors import CommandRefused, ControllerError
from engine.controller.runtime import Controller
from engine.controller.tables.records import as_json
from engine.security.login_policy import ENABLE_SASL, KAFKA_ENABLE_AUTHORIZATION, LoginPolicy
from engine.storage.layout import DEFAULT_NAMESPACE

logger = logging.getLogger(__name__)

RETRY_S = 0.5
LEADER_WAIT_S = 5.0
"""How long the other bootstrap brokers wait for the controller leader to set the properties."""


def read_first_properties(
    config: NodeConfig, cached: Mapping[str, object] | None, defaults: Mapping[str, PropertyValue]
) -> dict[str, PropertyValue]:
    """Return the bootstrap properties. Raises `ConfigError` only if they may still apply.

    They apply until the cluster has properties or topics. After that, a file that an earlier release accepted or
    skipped must not stop a restart.
    """
    try:
        return {**defaults, **first_start_properties(config)}
    except ConfigError as error:
        if not cached and not any(config.data_directory.glob(f"{DEFAULT_NAMESPACE}/*/*")):
            raise
        logger.warning("%s; the cluster keeps the properties that it has stored", error)
        stored = ClusterConfig()
        stored.replace(cached or {}, 0)
        return stored.overrides


def with_enforced_acls(
    properties: Mapping[str, PropertyValue], kafka_methods: Sequence[str | None]
) -> Mapping[str, PropertyValue]:
    """Return a new cluster's properties, with ACLs enforced as under `enable_sasl` if every listener requires SASL."""
    if (
        set(kafka_methods) == {"sasl"}
        and LoginPolicy(properties, kafka_methods).admin
        and properties.get(ENABLE_SASL) is not True
        and properties.get(KAFKA_ENABLE_AUTHORIZATION) is None
    ):
        return {**properties, KAFKA_ENABLE_AUTHORIZATION: True}
    return properties


class BootstrapProperties:
    """The task that sets the bootstrap properties. Every bootstrap broker runs one, because the leader may change."""

    def __init__(
        self,
        controller: Controller,
        properties: Mapping[str, PropertyValue],
        prepare: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """`prepare` runs first, because some properties depend on it; it may raise `ControllerError`."""
        self._controller = controller
        self._prepare = prepare
        self._properties = properties
        self._task = asyncio.get_running_loop().create_task(
            self._submit_until_set(), name="first cluster properties"
        )

    async def _submit_until_set(self) -> None:
        controller, clock = self._controller, asyncio.get_running_loop().time
        send_at = clock() + LEADER_WAIT_S
        while not controller.cluster_config_version:
            if controller.leading or clock() >= send_at:
                try:
                    if self._prepare is not None:
                        await self._prepare()
                    await controller.set_cluster_config(as_json(self._properties), is_first_start=True)
                    return
                except CommandRefused as error:
                    logger.error("the cluster properties of the first start are refused: %s", error)
                    raise
                except ControllerError as error:
                    logger.info("cannot set the cluster properties of the first start yet: %s", error)
            await asyncio.sleep(RETRY_S)

    async def wait(self) -> None:
        """Wait until the properties are set or this broker is not the leader. Raises `CommandRefused`."""
        while self._controller.leading and not self._task.done():
            await asyncio.wait({self._task}, timeout=RETRY_S)
        if self._task.done():
            self._task.result()

    async def close(self) -> None:
        """Cancel the task, leaving the work to the other bootstrap brokers."""
        self._task.cancel()
        with suppress(asyncio.CancelledError, OperatingError):
            await self._task
