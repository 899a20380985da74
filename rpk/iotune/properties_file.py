"""The I/O properties file: a list of disks by mountpoint, as Seastar reads it."""

from typing import TYPE_CHECKING

from rpk.config import yaml_file
from rpk.out.errors import ConfigError
from rpk.system import files

if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from rpk.iotune.phases import MountResult
    from rpk.iotune.places import TargetMount

KEYS = ("read_iops", "read_bandwidth", "write_iops", "write_bandwidth")
HEAD = "# Measured by rpk iotune; read by Redpanda at startup. Units: operations and bytes per second.\n"
FILE_MODE = 0o644


def read(path: str) -> list[dict[str, Any]]:
    """Return the disks in the file, or an empty list if it is missing. Raises ConfigError if it is malformed."""
    text = files.read_text(path)
    if text is None:
        return []
    data = yaml_file.parse(text, path, hint="remove it, or use --force")
    disks = data.get("disks") if isinstance(data, dict) else None
    if not isinstance(disks, list) or not all(
        isinstance(disk, dict) and isinstance(disk.get("mountpoint"), str) for disk in disks
    ):
        raise ConfigError(f"{path}: missing the list of disks", hint="remove it, or use --force")
    return disks


def missing(
    disks: Sequence[dict[str, Any]], devices: dict[str, str], requested: Sequence[TargetMount]
) -> list[TargetMount]:
    """Return the mounts that the file does not cover: new ones, and those that now have another device."""
    known = {disk["mountpoint"] for disk in disks}
    return [
        target
        for target in requested
        if target.mountpoint not in known or devices.get(target.mountpoint, target.device) != target.device
    ]


def devices_in(path: str) -> dict[str, str]:
    """Return the device that each mountpoint was measured on, from the comments that `render` writes."""
    devices: dict[str, str] = {}
    device = ""
    for line in (files.read_text(path) or "").splitlines():
        stripped = line.strip()
        if stripped.startswith("# device "):
            device = stripped.removeprefix("# device ")
        elif stripped.startswith("- mountpoint:") and device:
            devices[stripped.partition(":")[2].strip().strip("\"'")] = device
            device = ""
    return devices


def render(
    old: Sequence[dict[str, Any]], old_devices: dict[str, str], measured: Sequence[MountResult]
) -> str:
    """Return the file's text, with new results replacing the old ones of the same mounts."""
    lines = [HEAD, "disks:\n"]
    new = {each.mountpoint for each in measured}
    for disk in old:
        if disk["mountpoint"] not in new:
            lines += _disk(disk["mountpoint"], old_devices.get(disk["mountpoint"], ""), disk)
    for each in measured:
        lines += _disk(each.mountpoint, each.device, {name: each.figures[name].value for name in KEYS})
    return "".join(lines)


def _disk(mountpoint: str, device: str, values: dict[str, Any]) -> list[str]:
    import json

    plain = all(letter.isalnum() or letter in "/._-" for letter in mountpoint)
    lines = [f"  # device {device}\n"] if device else []
    lines.append(f"  - mountpoint: {mountpoint if plain else json.dumps(mountpoint, ensure_ascii=False)}\n")
    lines += [f"    {name}: {value}\n" for name, value in values.items() if name != "mountpoint"]
    return lines
