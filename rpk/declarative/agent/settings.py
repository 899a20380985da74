"""The agent's local settings file: the source of the cluster file, the allow-list and the report destinations."""

import os
import re
from collections.abc import Mapping
from typing import Literal

from msgspec import Struct, field

from rpk.config.cluster_file import Name, Secret
from rpk.config.durations import parse_duration
from rpk.config.typed_yaml import Document
from rpk.declarative.inputs import Inputs
from rpk.out.errors import UsageError

Kind = Literal[
    "properties", "topics", "users", "roles", "acls", "quotas", "schemas", "transforms", "registry", "groups"
]


class Remote(Struct, forbid_unknown_fields=True):
    """An HTTPS URL, with an optional bearer token and CA certificate."""

    url: str = ""
    token: Secret | None = None
    ca_file: str = ""


class Origin(Remote, forbid_unknown_fields=True):
    """The location of the cluster file: either `url`, or `path` at the branch or tag `ref` of the repository `git`."""

    git: str = ""
    ref: Name = "HEAD"
    path: Name = "cluster.yaml"


class Allowed(Struct, forbid_unknown_fields=True):
    """The allow-list: the sections that the cluster file may have, whether it may prune, and the secrets it
    may reference. A deployment section needs its `hosts` and one of the `release_sources`.
    """

    kinds: list[Kind] = field(default_factory=list)
    prune: bool = False
    secret_variables: list[Name] = field(default_factory=list)
    secret_files: list[Name] = field(default_factory=list)
    hosts: list[Name] = field(default_factory=list)
    release_sources: list[Name] = field(default_factory=list)


class AgentFile(Struct, forbid_unknown_fields=True):
    """The schema of the agent's settings file. If `apply` is false, drift is only reported."""

    source: Origin
    allow: Allowed
    apply: bool = True
    interval: str = "1m"
    metrics_file: str = ""
    report: Remote | None = None
    ssh_config: str = ""
    release_ca_file: str = ""


class AgentSettings:
    """A validated agent file. Its paths are relative to its own directory. Raises ConfigError."""

    def __init__(self, path: str, environment: Mapping[str, str]) -> None:
        document = Document(path)
        self.file = file = document.decode(AgentFile)
        self.own_path = os.path.abspath(path)
        self.directory = os.path.dirname(self.own_path)
        self.inputs = Inputs(self.directory, environment)
        if bool(file.source.git) == bool(file.source.url):
            raise document.error(("source",), "needs exactly one of git and url")
        if file.source.git.lower().startswith(("http://", "git://")):
            raise document.error(
                ("source", "git"), "is not an authenticated transport", hint="use https:// or ssh://"
            )
        if file.source.git and (file.source.token or file.source.ca_file):
            raise document.error(
                ("source",), "token and ca_file are for url", hint="git uses its own configuration"
            )
        if file.source.url and file.source != Origin(file.source.url, file.source.token, file.source.ca_file):
            raise document.error(("source",), "ref and path are for git", hint="put the whole path in url")
        for key, remote in (("source", None if file.source.git else file.source), ("report", file.report)):
            if remote is not None and not remote.url.lower().startswith("https://"):
                raise document.error((key, "url"), "must be an https:// URL")
            if remote is not None and re.match(r"[^/]*//[^/?#]*@", remote.url):
                raise document.error(
                    (key, "url"), "has a login, which is never sent", hint="remove it, and set token instead"
                )
        if not (file.allow.kinds or file.allow.hosts):
            raise document.error(("allow",), "allows no kinds", hint="for example kinds: [topics, acls]")
        try:
            self.interval_s = parse_duration(file.interval, option_name="interval")
        except UsageError as error:
            raise document.error(("interval",), error.message, hint=error.hint) from error
        if self.interval_s < 1:
            raise document.error(("interval",), "must be at least 1s")

    def path(self, path: str) -> str:
        """Resolve a path against the settings file's directory. An empty path stays empty."""
        return path and os.path.join(self.directory, path)
