"""The kernel values that the active profiles of a running TuneD set."""

import configparser
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from rpk.system.host import HostReader

PROFILE_DIRECTORIES = ("/etc/tuned/profiles", "/etc/tuned", "/usr/lib/tuned/profiles", "/usr/lib/tuned")
"""TuneD's profile directories, in order of precedence. TuneD 2.23 added the `profiles` subdirectories."""
_CPU = "/sys/devices/system/cpu"
_OPTIONS = {
    ("cpu", "governor"): f"{_CPU}/cpufreq/policy*/scaling_governor",
    ("cpu", "boost"): f"{_CPU}/cpufreq/boost",
    ("cpu", "no_turbo"): f"{_CPU}/intel_pstate/no_turbo",
    ("vm", "transparent_hugepages"): "/sys/kernel/mm/*transparent_hugepage/enabled",
    ("vm", "transparent_hugepage"): "/sys/kernel/mm/*transparent_hugepage/enabled",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class TunedProfile:
    """`values` maps path patterns to values in TuneD's syntax. `reapplies_sysctl`: sysctl.d overrides the profile."""

    name: str
    values: Mapping[str, str]
    reapplies_sysctl: bool


def probe_tuned(host: HostReader, processes: Mapping[str, int]) -> TunedProfile | None:
    """Read the active profiles and their includes; return None unless TuneD is running with one."""
    name = host.read("/etc/tuned/active_profile")
    if "tuned" not in processes or not name:
        return None
    seen: set[str] = set()
    values = dict(pair for each in name.split() for pair in _values(host, each, seen))
    main = _parse(f"[main]\n{host.read('/etc/tuned/tuned-main.conf') or ''}")
    reapplies = main.get("main", "reapply_sysctl", fallback="1").lower() not in ("0", "false", "no")
    return TunedProfile(name=name, values=values, reapplies_sysctl=reapplies)


def _values(host: HostReader, name: str, seen: set[str]) -> Iterator[tuple[str, str]]:
    """Yield a profile's values after those that it includes. A profile may include the stock one of its own name."""
    paths = (f"{directory}/{name}/tuned.conf" for directory in PROFILE_DIRECTORIES)
    path = next((path for path in paths if path not in seen and host.exists(path)), None)
    if path is None:
        return
    seen.add(path)
    profile = _parse(host.read(path) or "")
    for included in profile.get("main", "include", fallback="").replace(";", ",").split(","):
        yield from _values(host, included.strip().removeprefix("-"), seen)
    for title in profile.sections():
        section = profile[title]
        # Sections for particular hardware, and variables, cannot be evaluated without TuneD itself.
        if section.get("enabled", "true").lower() in ("0", "false") or any(
            "_regex" in key for key in section
        ):
            continue
        plugin = section.get("type") or title
        for key, text in section.items():
            value = text.strip("\"'")
            if "${" in value:
                continue
            if plugin == "sysctl":
                yield f"/proc/sys/{key.replace('.', '/')}", value
            elif plugin == "sysfs":
                yield key, value
            elif (plugin, key) == ("disk", "elevator"):
                devices = [each.strip() for each in section.get("devices", "*").split(",")]
                yield from ((f"/sys/block/{device}/queue/scheduler", value) for device in devices)
            elif (plugin, key) in _OPTIONS:
                yield _OPTIONS[plugin, key], value


def _parse(text: str) -> configparser.ConfigParser:
    parser = configparser.ConfigParser(
        delimiters=("=",), inline_comment_prefixes=("#",), interpolation=None, strict=False
    )
    try:
        parser.read_string(text)
    except configparser.Error:
        parser.clear()  # TuneD rejects such a file too
    return parser
