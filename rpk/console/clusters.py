"""The clusters that a console offers, and the settings with which it acts on each."""

import io
import os
from collections.abc import Sequence
from dataclasses import dataclass

from rpk.client.same_cluster import require_same_cluster
from rpk.config import rpk_yaml
from rpk.config.resolve import resolve, resolve_profile
from rpk.config.run import Options, Run
from rpk.config.settings import OAUTHBEARER, Sasl, Settings, Value
from rpk.out.errors import NotFound, RpkError
from rpk.out.output import Output

_ADDRESSES = ("brokers", "admin.hosts", "registry.hosts")
_CREDENTIALS = ("user", "pass", "registry.user", "registry.pass", "sasl.mechanism")
_CLIENT_CERTIFICATES = ("tls.cert", "tls.key")


@dataclass(frozen=True, slots=True)
class Cluster:
    """A cluster that the console offers, from a profile or the current settings. `flags` select it on a
    command line.
    """

    name: str
    settings: Settings
    flags: tuple[str, ...]

    def settings_for(self, login: Sasl | None) -> Settings:
        """Return the settings with every credential of the profile replaced by `login`, or removed."""
        values = {
            name: value
            for name, value in self.settings.values.items()
            if name not in _CREDENTIALS and not name.endswith(_CLIENT_CERTIFICATES)
        }
        for prefix in ("", "admin.", "registry."):
            # A client certificate implies TLS, which must stay enabled when the certificate is removed.
            if self.settings.text(f"{prefix}tls.cert") and self.settings.is_default(f"{prefix}tls.enabled"):
                values[f"{prefix}tls.enabled"] = Value("true", "the client certificate")
        if login is not None:
            own = {"user": login.user, "pass": login.password, "sasl.mechanism": login.mechanism}
            if login.mechanism == OAUTHBEARER:  # always literal: a visitor must not name a file of this host
                own["pass"] = "token:" + login.password.removeprefix("token:")
            values |= {name: Value(text, "the console login") for name, text in own.items()}
        settings = Settings(values, profile=self.settings.profile)
        settings.local_cluster, settings.selection = self.settings.local_cluster, self.settings.selection
        return settings


class Clusters:
    """The current cluster and all profiles, or only the named ones. They follow changes of rpk.yaml. Event loop only."""

    def __init__(self, run: Run, only: Sequence[str]) -> None:
        self._run = run
        self._only = only
        self._path = run.settings.path
        self._version = self._file_version()
        self._clusters = self._load()

    def names(self) -> list[str]:
        """List the clusters, the default one first."""
        self._refresh()
        return list(self._clusters)

    def get(self, name: str) -> Cluster:
        """Return one cluster. Raises NotFound."""
        self._refresh()
        if name not in self._clusters:
            raise NotFound(f"this console has no cluster {name}", name="CLUSTER_NOT_FOUND")
        return self._clusters[name]

    def run_with(self, settings: Settings) -> Run:
        """Create the `Run` for one request. Its output is discarded."""
        options = Options()
        options.timeout = self._run.options.timeout
        run = Run(options, self._run.environment)
        run.settings = settings
        run.out = Output(no_input=True, stdout=io.StringIO(), stderr=io.StringIO(), environment={})
        run.check_addresses = require_same_cluster
        return run

    def _file_version(self) -> tuple[int, int] | None:
        try:
            status = os.stat(self._path)
        except OSError:
            return None
        return status.st_ino, status.st_mtime_ns

    def _refresh(self) -> None:
        if (version := self._file_version()) != self._version:
            self._version = version
            try:
                self._clusters = self._load()
            except RpkError as error:
                self._run.out.warning(f"the console keeps its previous profiles: {error.message}")

    def _load(self) -> dict[str, Cluster]:
        options, environment = self._run.options, self._run.environment
        # Without these flags, a command would read other settings, which may lead to another cluster.
        config = ("--config", os.path.abspath(options.config)) if options.config else ()
        source = ("--ignore-profile",) if options.ignore_profile else config
        clusters = [] if self._only else [_current(resolve(options, environment), source)]
        names = self._only or ([] if options.ignore_profile else rpk_yaml.load(self._path).names())
        for name in names:
            if all(each.name != name for each in clusters):
                settings = resolve_profile(name, options, environment)
                clusters.append(Cluster(name, settings, (*config, "--profile", name)))
        return {each.name: each for each in clusters}


def _current(settings: Settings, source: tuple[str, ...]) -> Cluster:
    """Return the cluster of the current settings. It has the profile's name only if it is the profile's cluster."""
    profile = ("--profile", settings.profile) if settings.profile else ()
    overridden = [
        key
        for key in _ADDRESSES
        if not settings.is_default(key) and not settings.values[key].source.startswith("profile ")
    ]
    if profile and not overridden:
        return Cluster(settings.profile, settings, (*source, *profile))
    flags = [word for key in overridden for word in ("-X", f"{key}={settings.text(key)}")]
    return Cluster(settings.brokers[0], settings, (*source, *profile, *flags))
