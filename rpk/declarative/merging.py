"""Merges several cluster files, or those of a directory, into one source."""

import os
import stat
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from engine.base.nesting import flattened, parse_json
from rpk.client.kafka.addresses import KINDS_WITH_ADDRESSES
from rpk.config.cluster_file import ClusterFile
from rpk.config.typed_yaml import Document, Steps
from rpk.declarative.inputs import Inputs
from rpk.declarative.source import Source
from rpk.declarative.state import KINDS, name_of
from rpk.declarative.steps import Refusal
from rpk.out.errors import ConfigError, UsageError
from rpk.system import files

EXTENSIONS = (".yaml", ".yml")


def cluster_files(paths: Sequence[str]) -> list[str]:
    """Return the files that `paths` name, each once, with every directory replaced by its YAML files."""
    unique: dict[str, str] = {}
    for path in paths:
        expanded = list(_yaml_files(path, set())) if os.path.isdir(path) else [path]
        if not expanded:
            raise UsageError(f"the directory {path} has no .yaml or .yml file", hint="name a cluster file")
        for each in expanded:
            unique.setdefault(os.path.realpath(each), each)
    return list(unique.values())


def _yaml_files(directory: str, visited: set[str]) -> Iterator[str]:
    # Subdirectories are included because --prune would delete the objects of a skipped file.
    visited.add(os.path.realpath(directory))
    try:
        names = sorted(name for name in os.listdir(directory) if not name.startswith("."))
    except OSError as error:
        raise files.refused("read", directory, error) from error
    for path in (os.path.join(directory, name) for name in names):
        try:
            is_directory = stat.S_ISDIR(os.stat(path).st_mode)
        except OSError as error:  # such as a link to a checkout that is missing
            raise files.refused("read", path, error) from error
        if is_directory:
            if os.path.realpath(path) not in visited:
                yield from _yaml_files(path, visited)
        elif path.lower().endswith(EXTENSIONS) or _is_json_cluster_file(path):
            yield path


def _is_json_cluster_file(path: str) -> bool:
    """Tell a cluster file from the other JSON files that may stand beside it, such as schemas."""
    if not path.lower().endswith(".json"):
        return False
    try:
        # Only the top level decides. Reading a cluster file reports the depth limit.
        document = parse_json(flattened((files.read_text(path) or "").removeprefix("\ufeff").encode()))
    except ValueError:
        return False
    names = document.keys() if isinstance(document, dict) else set()
    return bool(names - {"properties"}) and names <= set(ClusterFile.__struct_fields__)


def read_source(
    paths: Sequence[str], environment: Mapping[str, str], inputs: type[Inputs] = Inputs
) -> Source:
    """Read trusted local files and directories as one source. Raises RpkError."""
    parts = [Source.from_path(path, environment, inputs=inputs) for path in cluster_files(paths)]
    return parts[0] if len(parts) == 1 else MergedSource(parts)


class _Documents(Document):
    """Several files, for the checks that concern all of them: the end marker and the cluster ID."""

    def __init__(self, parts: Sequence[Source]) -> None:
        super().__init__(", ".join(part.document.path for part in parts), "")
        self._parts = parts

    @property
    def has_end_marker(self) -> bool:
        return all(part.document.has_end_marker for part in self._parts)

    def error(self, steps: Steps, problem: str, *, hint: str | None = None) -> ConfigError:
        if steps == ("cluster_id",):
            owners = [part for part in self._parts if part.desired.cluster_id]
        else:
            owners = [part for part in self._parts if not part.document.has_end_marker]
        return (owners or self._parts)[0].document.error(steps, problem, hint=hint)


class MergedSource(Source):
    """The union of several cluster files. Raises ConfigError with both lines if two of them conflict."""

    def __init__(self, parts: Sequence[Source]) -> None:
        super().__init__(_Documents(parts), Inputs("", {}))
        self._parts = parts
        self.inputs.secrets.update(*(part.inputs.secrets for part in parts))
        identified = [part for part in parts if part.desired.cluster_id]
        for part in identified:
            if part.desired.cluster_id != identified[0].desired.cluster_id:
                problem = f"differs from the one at {identified[0].document.locate(('cluster_id',))}"
                part.document.reject(("cluster_id",), problem, hint="use the files of one cluster")
            self.desired.cluster_id = part.desired.cluster_id
        for part in parts:
            if part.deployment and self.deployment:
                part.document.reject(
                    ("deployment",), "is also in another file", hint="declare it in one file"
                )
            self.deployment = self.deployment or part.deployment
        for kind in KINDS:
            self._merge(kind)

    @property
    def allows_pruning(self) -> bool:
        """Whether any of the files states what `--prune` selects."""
        return any(part.allows_pruning for part in self._parts)

    def error(self, refusal: Refusal) -> ConfigError:
        """Return a refusal as an error that names the file and line of its object."""
        kind, key = refusal.kind, refusal.key
        owners = (
            [part for part in self._parts if part.mentions(kind, key)]
            or [part for part in self._parts if key is None and part.desired.of(kind)]
            or [part for part in self._parts if key is not None and part.desired.deletes(kind, key)]
            or [part for part in self._parts if part.desired.concerns(kind)]
            or self._parts
        )
        return owners[0].error(refusal._replace(problem=self.inputs.redacted(refusal.problem)))

    def normalize_addresses(self) -> None:
        """Normalize each file's addresses and merge them again, since two spellings may name one object."""
        for part in self._parts:
            part.normalize_addresses()
        for kind in KINDS_WITH_ADDRESSES:
            self._merge(kind)

    def type_properties(self, schema: Mapping[str, Mapping[str, Any]]) -> None:
        """Convert each file's properties and merge them again, since two names may be aliases of one property."""
        for part in self._parts:
            part.type_properties(schema)
        self._merge("properties")

    def _merge(self, kind: str) -> None:
        objects = self.desired.of(kind)
        objects.clear()
        owners: dict[object, Source] = {}
        for part in self._parts:
            self.desired.secret_properties |= part.desired.secret_properties
            for key, value in part.desired.of(kind).items():
                owner = owners.setdefault(key, part)
                if objects.setdefault(key, value) != value:
                    problem = f"{name_of(kind, key)} is declared differently at {owner.locate(kind, key)}"
                    part.document.report(part.error(Refusal(kind, key, problem, "declare it in one file")))
        for part in self._parts:
            for key in part.desired.absent[kind]:
                if key in owners:
                    problem = f"{name_of(kind, key)} is also declared at {owners[key].locate(kind, key)}"
                    part.document.report(part.error(Refusal(kind, key, problem, "remove one of the two")))
        prefixes = (prefix for part in self._parts for prefix in part.desired.prefixes[kind])
        self.desired.prefixes[kind] = tuple(dict.fromkeys(prefixes))
        self.desired.absent[kind] = frozenset().union(*(part.desired.absent[kind] for part in self._parts))
