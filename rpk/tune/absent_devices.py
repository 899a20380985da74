"""Finds the named devices that a host lacks, and decides when a run forgets or retires them."""

from collections.abc import Iterable, Sequence

from rpk.system.host import HostReader
from rpk.tune.facts.block_device import device_of_name
from rpk.tune.intent import Device, Intent, Selection


def absent_devices(host: HostReader, selections: Iterable[Selection]) -> set[Device]:
    """Return the named devices that do not exist. A directory that permissions hide may exist."""
    absent: set[Device] = set()
    for each in selections:
        names = [name for name in each.nics if not host.exists(f"/sys/class/net/{name}")]
        names += [name for name in each.disks if device_of_name(host, name) is None]
        names += [path for path in each.directories if not (host.is_directory(path) or host.is_denied(path))]
        absent.update(device for device in each.devices if device.name in names)
    return absent


def devices_to_forget(
    host: HostReader, intent: Intent, given: Sequence[Selection], *, persist: bool
) -> frozenset[Device]:
    """Return the absent devices of each kind for which a run names a new one that exists.

    A stored device replaces nothing, so one that is only detached, or fails at boot, is still reported. With
    `persist`, a device is new until it is persisted.
    """
    known = {
        _identity(host, device)
        for each in (*intent.persisted.selections, *(() if persist else intent.in_effect()))
        for device in each.devices
    }
    kinds = {
        device.kind
        for each in given
        if each.names_devices and not absent_devices(host, [each])
        for device in each.devices
        if _identity(host, device) not in known
    }
    stored = (*intent.applied.selections, *(intent.persisted.selections if persist else ()))
    # A device that is only persisted was forgotten earlier in this boot.
    return frozenset(
        each
        for each in absent_devices(host, stored)
        if each.kind in kinds or each not in intent.applied.devices
    )


def kept_devices(host: HostReader, intent: Intent, given: Sequence[Selection]) -> list[Device]:
    """Return the absent devices that stay in the intent although a run names others of their kind."""
    present = (each for each in given if each.names_devices and not absent_devices(host, [each]))
    kinds = {device.kind for each in present for device in each.devices}
    return sorted(each for each in absent_devices(host, intent.applied.selections) if each.kind in kinds)


def retired_devices(
    host: HostReader, intent: Intent, given: Sequence[Selection], *, persist: bool
) -> frozenset[Device]:
    """Return the absent devices whose absence is no failure, in a run of these selections and after it.

    A run retires a device by repeating its selection for the other devices, and expects it again by naming it. Only a run with
    `persist` does so for a persisted device, because the boot service repeats commands without the user's review.
    """
    absent = absent_devices(host, (*intent.applied.selections, *intent.persisted.selections))
    named = {_identity(host, device) for each in given if each.names_devices for device in each.devices}
    tuners = {each.tuner for each in given}

    def is_repeated(selection: Selection) -> bool:
        rest = {_identity(host, device) for device in selection.devices if device not in absent}
        return selection.tuner in tuners and bool(rest) and rest <= named

    repeated = (device for each in filter(is_repeated, intent.applied.selections) for device in each.devices)
    omitted = set(kept_devices(host, intent, given)).intersection(repeated)
    fixed = set() if persist else intent.persisted.devices
    return frozenset(absent.intersection(intent.retired) - (named - fixed) | omitted - fixed)


def _identity(host: HostReader, device: Device) -> Device:
    """Return the same value for a disk's name and its links."""
    path = device_of_name(host, device.name) if device.kind == "disk" and device.name else None
    return device._replace(name=path or device.name)
