"""The cluster properties that a start mode chooses for a new cluster, and their reset in production mode.

The controller does not store who chose a value, so `mode_defaults.json` in the data directory lists them. Without
that file nothing is reset.
"""

import asyncio
import json
import logging
from collections.abc import Collection, Mapping
from pathlib import Path

from engine.base.paths import exists
from engine.base.tasks import end_tasks
from engine.config.errors import ConfigError
from engine.config.first_start import DEV_CONTAINER, first_start_properties
from engine.config.node_config import NodeConfig
from engine.config.open_start import OPEN_ADMIN_API, is_open_start
from engine.config.property import PropertyValue
from engine.config.yaml_file import read_yaml_mapping
from engine.controller.errors import CommandRefused, ControllerError
from engine.controller.runtime import Controller
from engine.storage.checked_file import replace_file
from engine.storage.disk import Disk

logger = logging.getLogger(__name__)

NAME = "mode_defaults.json"
RETRY_S = 0.5
START_WAIT_S = 5.0
"""How long a start waits for the reset, which continues afterwards if the controller has no leader yet."""


def mode_defaults(mode: str | None) -> dict[str, PropertyValue]:
    """Return the defaults of a cluster that this process creates. `mode` is the value of ``--mode``."""
    return {
        **(DEV_CONTAINER if mode == "dev-container" else {}),
        **(OPEN_ADMIN_API if is_open_start() else {}),
    }


def record_defaults(disk: Disk, config: NodeConfig, defaults: Mapping[str, PropertyValue]) -> None:
    """Store the `defaults` that the user's files do not set, unless a record exists. Raises OSError."""
    path = config.data_directory / NAME
    if not defaults or exists(path):
        return
    try:
        stated = first_start_properties(config)
    except ConfigError:  # `read_first_properties` has reported it
        stated = {}
    _write(disk, path, {name: value for name, value in defaults.items() if name not in stated})


def _write(disk: Disk, path: Path, chosen: Mapping[str, object]) -> None:
    replace_file(disk, str(path), json.dumps(chosen, indent=1, sort_keys=True).encode() + b"\n")


class DefaultsReset:
    """The task that resets the recorded properties that still have their recorded value, once."""

    def __init__(self, controller: Controller, disk: Disk, directory: Path, *, kept: Collection[str]) -> None:
        """`kept` are the properties that this start chooses too. Raises `ConfigError` if the record is unreadable."""
        self._controller = controller
        self._disk = disk
        self._path = directory / NAME
        self._task: asyncio.Task[None] | None = None
        recorded = read_yaml_mapping(self._path) if exists(self._path) else {}
        self._kept = {name: value for name, value in recorded.items() if name in kept}
        if ended := {name: value for name, value in recorded.items() if name not in kept}:
            self._task = asyncio.get_running_loop().create_task(
                self._reset(ended), name="reset of the mode's properties"
            )

    async def _reset(self, recorded: Mapping[str, object]) -> None:
        while True:
            values = self._controller.state.config.values
            names = [name for name, value in recorded.items() if values.get(name) == value]
            try:
                await self._controller.set_cluster_config({}, names)
                await asyncio.to_thread(_write, self._disk, self._path, self._kept)
            except (CommandRefused, OSError) as error:
                logger.error("production mode: cannot reset %s: %s", ", ".join(names), error)
                return
            except ControllerError as error:
                logger.info("production mode: cannot reset the properties yet: %s", error)
                await asyncio.sleep(RETRY_S)
            else:
                logger.info("production mode: reset %s", ", ".join(names) or "no property")
                return

    async def wait(self) -> None:
        """Wait for the reset, for at most `START_WAIT_S`."""
        if self._task is not None:
            await asyncio.wait({self._task}, timeout=START_WAIT_S)

    async def close(self) -> None:
        """Cancel the task; the next start repeats it."""
        await end_tasks(self._task)
