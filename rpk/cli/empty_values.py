"""Refuses a value that is given but empty, as from an unset shell variable, in commands that make changes."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from rpk.config.lists import comma_separated
from rpk.config.parameters import VERBATIM, Filter
from rpk.config.run import Options
from rpk.out.errors import UsageError

OPTIONAL: Mapping[str, str] = {
    "rpk.benchmark.end_to_end": "--topic --topic-config --metrics-json",
    "rpk.benchmark.produce": "--topic --topic-config --metrics-json",
    "rpk.cluster.quotas.alter": "--add --delete",
    "rpk.console.command": "--public-url",
    "rpk.container.start": "--set --topic --image --console-image --kafka-ports --admin-ports "
    "--schema-registry-ports --proxy-ports --rpc-ports",
    "rpk.debug.bundle": "--output --logs-until --partition --upload-url --cpu-profiler-wait "
    "--controller-logs-size-limit --namespace --label-selector",
    "rpk.deploy.bootstrap": "--racks --public-addresses",
    "rpk.doctor.command": "--topic --since",
    "rpk.redpanda.config_bootstrap": "--self --ips --advertised-kafka --advertised-rpc",
    "rpk.redpanda.start": "--seeds --kafka-addr --pandaproxy-addr --schema-registry-addr --rpc-addr "
    "--advertise-kafka-addr --advertise-pandaproxy-addr --advertise-rpc-addr --advertise-schema-registry-addr "
    "--set --memory --mode --cpuset --join-token-file --install-dir --reserve-memory --io-properties "
    "--io-properties-file",
    "rpk.registry.schema_create": "--type --references --metadata-properties",
    "rpk.topic.create": "--topic-config --config",
    "rpk.topic.produce": "--header",
    "rpk.wasm.deploy": "--var --compression",
    "rpk.wasm.init": "--language --name",
}
"""By command module, the flags that scripts leave empty to omit them, and whose omission selects nothing more."""


class Given(NamedTuple):
    """A flag or argument on the command line, with its markers from `rpk.config.parameters`."""

    name: str
    value: object
    markers: Sequence[object]

    @property
    def is_empty(self) -> bool:
        if VERBATIM in self.markers:
            return False
        if not isinstance(self.value, list | tuple):
            return self.value == ""
        texts = list(map(str, self.value))
        # Each argument names an object of its own: an empty subject, for example, is the global setting.
        return bool(texts) and (not comma_separated(texts) or ("" in texts and not self.name.startswith("-")))


def refuse_empty_values(module: str, given: Sequence[Given], options: Options) -> None:
    """Raise UsageError for an empty value whose omission could widen or redirect the command's change.

    Empty credentials among the shared flags only clear a setting.
    """
    stored = {"--profile": options.profile, "--config": options.config}
    empty = [flag for flag, value in stored.items() if value == ""] + options.empty_targets
    harmless = {*OPTIONAL.get(module, "").split(), *_narrowed(given)}
    empty += [each.name for each in given if each.is_empty and each.name not in harmless]
    if names := list(dict.fromkeys(empty)):
        raise UsageError(
            f"{' and '.join(names)} {'is' if len(names) == 1 else 'are'} empty, so nothing was changed",
            hint="check for an unset variable; give a value, or omit it",
        )


def _narrowed(given: Sequence[Given]) -> list[str]:
    """Return the filters for which an alternative narrows the selection."""
    filters = [(each, marker) for each in given for marker in each.markers if isinstance(marker, Filter)]
    narrowed = {
        marker.name
        for each, marker in filters
        if each.value and not each.is_empty and marker.only in ("", str(each.value).lower())
    }
    return [each.name for each, marker in filters if marker.name in narrowed]
