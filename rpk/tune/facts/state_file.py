"""The node tuner state file, in which tuning passes settings to `rpk redpanda start`."""

from collections.abc import Mapping

from rpk.tune.irq.masks import parse_list

HEAD = "# Made by rpk redpanda tune for this boot; rpk redpanda start reads it.\n"
OWNERS = {"cpusets": ("net", "disk_irq"), "cpu_dma_latency_us": ("cpu_latency",)}
"""The tuners that need each key."""


def parse_state(text: str | None) -> dict[str, object]:
    """Parse the state file. It is only a hint, so a missing or invalid file yields an empty mapping."""
    if text is None:
        return {}
    import yaml

    from rpk.config import yaml_file

    try:
        data = yaml_file.load(text)
    except yaml.YAMLError, ValueError:
        return {}
    return {str(name): value for name, value in data.items()} if isinstance(data, dict) else {}


def broker_cpus(state: Mapping[str, object]) -> int:
    """Return the mask of the broker's CPUs, or 0 if the state has no valid one."""
    cpusets = state.get("cpusets")
    try:
        return parse_list(str(cpusets.get("redpanda_cpuset") or "")) if isinstance(cpusets, dict) else 0
    except ValueError:
        return 0


def normalized(state: Mapping[str, object]) -> dict[str, object]:
    """Return the state without its empty sections, which mean the same as missing ones."""
    return {name: value for name, value in state.items() if value != {}}


def render_state(state: Mapping[str, object]) -> str:
    lines = [HEAD]
    for name, value in state.items():
        if isinstance(value, dict):
            lines.append(f"{name}:\n" if value else f"{name}: {{}}\n")
            lines += [f"  {key}: {_scalar(each)}\n" for key, each in value.items()]
        else:
            lines.append(f"{name}: {_scalar(value)}\n")
    return "".join(lines)


def _scalar(value: object) -> str:
    # CPU lists such as 0-3 or 7 must stay text, whatever YAML would make of them.
    return str(value) if isinstance(value, (int, float)) else f'"{value}"'
