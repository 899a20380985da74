"""Finds the IRQs of a sysfs device."""

import re
from collections.abc import Mapping, Sequence

from rpk.system.host import HostReader

_NET = "/sys/class/net"
_VIRTIO = re.compile(r"virtio\d+", re.ASCII)
_PCI = re.compile(r"[0-9a-f]{4,8}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]")


def irqs_of(
    host: HostReader, directory: str, labels: Mapping[int, str], *, xen_word: str, interface: str = ""
) -> tuple[int, ...]:
    """Return the device's IRQs that appear in /proc/interrupts, in ascending order.

    The sources are tried in order: the MSI list of the device, or of the PCI parent of a virtio device; the labels
    that name the device; its legacy IRQ (0 means none). Xen devices have only labels, with `xen_word`. The MSI list
    is empty on some clouds with kernels 5.17 to 5.19, where the legacy IRQ is set but unused.
    """
    at = host.resolve(directory)
    virtio = next((part for part in reversed(at.split("/")) if _VIRTIO.fullmatch(part)), None)
    function = at.partition(f"/{virtio}")[0] if virtio else at
    numbers = {int(name) for name in host.names(f"{function}/msi_irqs") if name.isdigit()}
    if not numbers:
        if virtio is not None:
            words = [virtio]
        elif _is_xen(host, at):
            words = [re.escape(xen_word)]
        else:
            words = _label_words(host, at, interface)
        # The label of the interface lan-2 is not that of a queue of lan.
        longer = [
            re.escape(name) for name in host.names(_NET) if interface and name.startswith(f"{interface}-")
        ]
        foreign = _labelled(longer, labels) if longer else set()
        numbers = _labelled(words, labels) - foreign or _legacy(host, function)
    return tuple(sorted(number for number in numbers if number in labels))


def has_own_irqs(host: HostReader, directory: str) -> bool:
    """Return whether a device of this kind has IRQs. One on USB or Hyper-V's VMBus uses those of its bus."""
    at = host.resolve(directory)
    name = at.rpartition("/")[2]
    return bool(_PCI.fullmatch(name) or _VIRTIO.fullmatch(name)) or _is_xen(host, at)


def _is_xen(host: HostReader, directory: str) -> bool:
    return "xen:" in (host.read(f"{directory}/modalias") or "")


def _label_words(host: HostReader, directory: str, interface: str) -> list[str]:
    """Return the patterns for the names that drivers give to the IRQs of a device."""
    return [
        re.escape(directory.rpartition("/")[2]),
        *([re.escape(interface)] if interface else []),
        *(name for name in host.names(directory) if _VIRTIO.fullmatch(name)),
        *(rf"{re.escape(name)}q\d+" for name in host.names(f"{directory}/nvme")),
    ]


def _legacy(host: HostReader, directory: str) -> set[int]:
    text = host.read(f"{directory}/irq") or ""
    return {int(word) for word in text.split() if word.isdigit() and int(word) > 0}


def _labelled(words: Sequence[str], labels: Mapping[int, str]) -> set[int]:
    """Return the IRQs whose label has a pattern as a whole word: virtio1 matches virtio1-input.0 but not virtio10-input.0."""
    word = re.compile(rf"(?<!\w)(?:{'|'.join(words)})(?!\w)")
    return {number for number, label in labels.items() if word.search(label)}
