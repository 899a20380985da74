"""The cluster properties that a start mode chooses for a new cluster, and their reset in production mode.

The controller does not store who chose a value, so `mode_defaults.json` in the data directory lists them. A member
without that file last ran an earlier release.
"""

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Collection, Coroutine, Mapping
from contextlib import suppress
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
from engine.security.login_policy import ADMIN_API_REQUIRE_AUTH
from engine.storage.checked_file import replace_file
from engine.storage.disk import Disk

logger = logging.getLogger(__name__)

NAME = "mode_defaults.json"
RETRY_S = 0.5
START_WAIT_S = 5.0
"""How long a start waits for a change, which continues afterwards if the controller has no leader yet."""


def mode_defaults(mode: str | None) -> dict[str, PropertyValue]:
    """Return the defaults of a cluster that this process creates. `mode` is the value of ``--mode``."""
    return {
        **(DEV_CONTAINER if mode == "dev-container" else {}),
        **(OPEN_ADMIN_API if is_open_start() else {}),
    }


def has_record(directory: Path) -> bool:
    """Return whether a broker of this release has started in the data directory."""
    return exists(directory / NAME)


def record_defaults(disk: Disk, config: NodeConfig, defaults: Mapping[str, PropertyValue]) -> None:
    """Store the `defaults` that the user's files do not set, unless the record lists some. Raises OSError."""
    path = config.data_directory / NAME
    with suppress(ConfigError):  # an unreadable record is replaced
        if exists(path) and (not defaults or read_yaml_mapping(path)):
            return
    stated = _stated(config)
    _write(disk, path, {name: value for name, value in defaults.items() if name not in stated})


def _stated(config: NodeConfig) -> Collection[str]:
    try:
        return first_start_properties(config).keys()
    except ConfigError:  # `read_first_properties` has reported it
        return ()


def _write(disk: Disk, path: Path, chosen: Mapping[str, object]) -> None:
    replace_file(disk, str(path), json.dumps(chosen, indent=1, sort_keys=True).encode() + b"\n")


async def keep_admin_api_open(
    controller: Controller, disk: Disk, config: NodeConfig, defaults: Mapping[str, PropertyValue]
) -> None:
    """Set `OPEN_ADMIN_API` in a cluster of an earlier release, where those values were implicit, and record it."""
    stated = _stated(config)

    async def change() -> list[str]:
        await controller.set_cluster_config({})  # afterwards, this broker's properties are current
        values = controller.state.config.values
        is_secured = values.get(ADMIN_API_REQUIRE_AUTH) is True and ADMIN_API_REQUIRE_AUTH not in stated
        unset = {
            name: value
            for name, value in OPEN_ADMIN_API.items()
            if not is_secured and name not in values and name not in stated
        }
        if unset:
            await controller.set_cluster_config(unset)
        await asyncio.to_thread(record_defaults, disk, config, defaults)
        return list(unset)

    await _retry("keep the defaults of the Admin API", change)


async def reset_defaults(
    controller: Controller, disk: Disk, directory: Path, recorded: Mapping[str, object], kept: Collection[str]
) -> None:
    """Reset the `recorded` properties that still have that value. `kept` are those that this start chooses too."""

    async def change() -> list[str]:
        values = controller.state.config.values
        names = [name for name, value in recorded.items() if name not in kept and values.get(name) == value]
        await controller.set_cluster_config({}, names)
        remaining = {name: value for name, value in recorded.items() if name in kept}
        await asyncio.to_thread(_write, disk, directory / NAME, remaining)
        return names

    if any(name not in kept for name in recorded):
        await _retry("reset the properties for production mode", change)


def read_record(directory: Path) -> Mapping[str, object]:
    """Return the recorded properties. Raises `ConfigError` if the record is unreadable."""
    return read_yaml_mapping(directory / NAME) if has_record(directory) else {}


async def _retry(action: str, change: Callable[[], Awaitable[list[str]]]) -> None:
    """Repeat `change` until the controller has a leader. It returns the names of the changed properties."""
    while True:
        try:
            names = await change()
        except (CommandRefused, OSError) as error:
            logger.error("cannot %s: %s", action, error)
            return
        except ControllerError as error:
            logger.info("cannot %s yet: %s", action, error)
            await asyncio.sleep(RETRY_S)
        else:
            logger.info("%s: changed %s", action, ", ".join(names) or "no property")
            return


class ModeChange:
    """The task that changes cluster properties for this start's mode."""

    def __init__(self, change: Coroutine[object, object, None]) -> None:
        self._task = asyncio.get_running_loop().create_task(change, name="properties of the mode")

    async def wait(self) -> None:
        """Wait for the change, for at most `START_WAIT_S`."""
        await asyncio.wait({self._task}, timeout=START_WAIT_S)

    async def close(self) -> None:
        """Cancel the task; the next start repeats it."""
        await end_tasks(self._task)
