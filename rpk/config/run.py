"""The context of one rpk invocation: its global flags, and its lazily created settings and output.

`rpk.cli` fills `Options` while it parses the command line; commands call `current()`.
"""

import os
import time
from typing import TYPE_CHECKING

from rpk.out.errors import InternalError
from rpk.out.output import NOT_SHOWN, Output

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from contextlib import AbstractContextManager

    from rpk.config.address_sources import Api
    from rpk.config.settings import Settings


class Options:
    """The global flags as given. `overrides` holds the `-X` values, and `legacy` the equivalents of hidden
    legacy flags.
    """

    def __init__(self) -> None:
        self.overrides: list[str] = []
        self.legacy: list[str] = []
        self.empty_targets: list[str] = []
        """The flags that gave an empty address list or schema context."""
        self.profile: str | None = None
        self.config: str | None = None
        self.ignore_profile = False
        self.verbose = False
        self.format = "text"
        self.color = "auto"
        self.no_headers = False
        self.no_input = False
        self.yes = False
        self.no_pager = False
        self.timeout: str | None = None
        self.dry_run = False
        """Validate without applying changes. Set only for commands whose module declares `DRY_RUN`."""
        self.schema_context = ""
        """The schema context that `rpk registry` uses; empty for the default context."""


class Run:
    """The context of the running command: its options, environment, settings and output."""

    def __init__(self, options: Options | None = None, environment: Mapping[str, str] | None = None) -> None:
        self.options = options or Options()
        self.environment: Mapping[str, str] = os.environ if environment is None else environment
        self.started_s = time.monotonic()
        self.command = ""
        """The running command, such as `rpk topic list`; empty while the command line is parsed."""
        self.check_addresses: Callable[[Run, Api], None] = lambda _run, _api: None
        """A hook that clients call before using an API. `rpk.cli` injects `rpk.client.same_cluster`, which
        depends on those clients.
        """
        self._settings: Settings | None = None
        self._out: Output | None = None

    @property
    def out(self) -> Output:
        """The command's output, created on first use."""
        if self._out is None:
            options = self.options
            self._out = Output(
                format=options.format,
                color=options.color,
                headers=not options.no_headers,
                no_input=options.no_input,
                assume_yes=options.yes,
                pager=not options.no_pager,
                environment=self.environment,
            )
            self._out.for_cluster = self.for_cluster
        return self._out

    @out.setter
    def out(self, out: Output) -> None:
        self._out = out

    @property
    def settings(self) -> Settings:
        """The effective settings; resolved once, warnings about unknown keys go to stderr."""
        if self._settings is None:
            from rpk.config.resolve import resolve

            self._settings = resolve(self.options, self.environment, warn=self.out.warning)
            for key, variable in (("pass", "RPK_PASS"), ("registry.pass", "RPK_REGISTRY_PASS")):
                if self._settings.values[key].source in ("-X", "flag"):
                    self.out.warning(
                        f"a password on the command line is visible in the process list; use {variable} instead"
                    )
        return self._settings

    @settings.setter
    def settings(self, settings: Settings) -> None:
        self._settings = settings

    @property
    def has_settings(self) -> bool:
        """Whether the settings have been resolved."""
        return self._settings is not None

    def for_cluster(self, advice: str) -> str:
        """Return `advice` with the `--profile` or `--name` of this run's cluster in its commands."""
        # `rpk container` selects by its own --name, whichever profile is current.
        if self._settings is None or self.command.startswith("rpk container"):
            return advice
        return self._settings.selection.applied_to(advice)

    def debug(self, text: str | Callable[[], str]) -> None:
        """Log a line to stderr if `-v` is set."""
        if self.options.verbose:
            line = text if isinstance(text, str) else text()
            self.out.notice(f"debug: +{time.monotonic() - self.started_s:.3f}s {line}")

    def waiting(self, description: str) -> AbstractContextManager[None]:
        """Return a context that shows a wait indicator on a terminal, unless `-v` prints debug lines instead."""
        return NOT_SHOWN if self.options.verbose else self.out.waiting(description)

    @property
    def has_timeout(self) -> bool:
        """Whether the user has limited the command's total time. The default limits only the time without progress."""
        return self.options.timeout is not None or not self.settings.is_default("globals.command_timeout")

    def is_out_of_time(self, pause_s: float = 0.0) -> bool:
        """Return whether `--timeout` was given, and expires within `pause_s`."""
        return (
            self.options.timeout is not None
            and time.monotonic() + pause_s >= self.started_s + self.timeout_s()
        )

    def timeout_s(self, default_s: float | None = None) -> float:
        """Return the command's timeout in seconds: `--timeout`, else `default_s`, else the setting."""
        if self.options.timeout is not None:
            from rpk.config.durations import parse_duration

            return parse_duration(self.options.timeout)
        return self.settings.command_timeout_s if default_s is None else default_s


_current: list[Run] = []


def current() -> Run:
    """Return the current run. Raises InternalError outside a command."""
    if not _current:
        raise InternalError("no command is running")
    return _current[-1]


def enter(run: Run) -> None:
    """Make `run` the current one."""
    _current[:] = [run]


def leave() -> None:
    """Clear the current run."""
    _current.clear()
