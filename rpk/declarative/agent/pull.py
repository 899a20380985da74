"""Pulls the cluster file, and checks it against the agent's allow-list."""

import hashlib
import posixpath
from collections.abc import Callable, Mapping

from rpk.config.cluster_file import Secret
from rpk.declarative.agent import https
from rpk.declarative.agent.git import CommitCache, Snapshot
from rpk.declarative.agent.hosts import check_allowed
from rpk.declarative.agent.settings import AgentSettings
from rpk.declarative.guards import refuse_internal_topics
from rpk.declarative.inputs import Inputs
from rpk.declarative.limits import checked_document
from rpk.declarative.source import Source
from rpk.declarative.state import KINDS
from rpk.declarative.steps import Refusal
from rpk.out.errors import ConfigError, UsageError


class _AllowedInputs(Inputs):
    """Inputs restricted to files from the agent's source and secrets on its allow-list."""

    def __init__(
        self, settings: AgentSettings, environment: Mapping[str, str], read: Callable[[str], bytes]
    ) -> None:
        super().__init__(settings.directory, environment)
        self._allowed = settings.file.allow
        self._read = read

    def file(self, path: str) -> bytes:
        return self._read(path)

    def secret(self, secret: Secret) -> str:
        for name, key in ((secret.env, "secret_variables"), (secret.file, "secret_files")):
            if name and name not in getattr(self._allowed, key):
                raise UsageError(
                    f"the agent may not read {name}", hint=f"add it to allow.{key} on the agent's host"
                )
        return super().secret(secret)


def pull(
    settings: AgentSettings,
    environment: Mapping[str, str],
    cache: CommitCache,
    on_revision: Callable[[str], None],
) -> Source:
    """Return the current file. `on_revision` gets its commit or checksum before it is validated. Raises RpkError."""
    origin = settings.file.source
    if not origin.git:
        data = https.request(settings, origin)
        on_revision(f"sha256:{hashlib.sha256(data).hexdigest()}")
        return _source(settings, "the cluster file", data, _AllowedInputs(settings, environment, _no_files))
    with Snapshot(origin.git, origin.ref, settings.directory, environment, cache) as snapshot:
        on_revision(snapshot.commit)
        directory = posixpath.dirname(origin.path)
        inputs = _AllowedInputs(
            settings, environment, lambda path: snapshot.read(posixpath.join(directory, path))
        )
        return _source(settings, origin.path, snapshot.read(origin.path), inputs)


def _no_files(path: str) -> bytes:
    raise UsageError(
        f"a file from a URL cannot refer to {path}", hint="write the schema inline, or use a git source"
    )


def _source(settings: AgentSettings, name: str, data: bytes, inputs: Inputs) -> Source:
    document = checked_document(name, data)
    if not document.has_end_marker:
        raise ConfigError(f"{name} is empty or may be cut off", hint="end it with a line of three dots (...)")
    source = Source(document, inputs)
    for kind in KINDS:
        if not settings.file.allow.prune and kind not in settings.file.allow.kinds:
            # An export has prefixes for every kind, which have no effect here.
            source.desired.prefixes[kind] = ()
        if source.desired.concerns(kind) and kind not in settings.file.allow.kinds:
            hint = "add them to allow.kinds on the agent's host"
            raise source.error(Refusal(kind, None, f"the agent may not change {kind}", hint))
    check_allowed(settings, source)
    refuse_internal_topics(source, "agent")
    return source
