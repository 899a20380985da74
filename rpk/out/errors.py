"""The errors that a command can raise, each with a message, cause, hint and exit status.

`rpk.cli.app` prints them and exits with `exit_code`. `rpk.client` translates Kafka and HTTP errors into these
classes.
"""

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.out.fix import Fix


class RpkError(Exception):
    """The base class of all errors that rpk reports to the user.

    message: one line that names the operation and the object, without a trailing period. cause: the reason,
    as reported by the broker or operating system if possible. hint: the next command to run or change to
    make. name: a stable identifier for scripts, such as `NOT_FOUND`. code: the Kafka error code or HTTP
    status, if any. retryable: whether the same command may succeed later. commands: the shell commands
    that the texts may hold, besides those of a `Fix`; a terminal keeps them fit for pasting.
    """

    exit_code = 1
    default_name = "OPERATION_FAILED"
    default_retryable = False
    reason = ""
    """The Admin API's name for the error, whose `name` is only the HTTP status."""

    def __init__(
        self,
        message: str,
        *,
        cause: str | None = None,
        hint: str | Fix | None = None,
        name: str | None = None,
        code: int | None = None,
        retryable: bool | None = None,
        commands: Sequence[str] = (),
    ) -> None:
        super().__init__(message)
        self.message = message
        self.cause = cause
        self.hint = None if hint is None else str(hint)
        self._fix = hint
        self.commands = (*commands, *(() if hint is None or isinstance(hint, str) else hint.shell))
        self.name = name or self.default_name
        self.code = code
        self.retryable = self.default_retryable if retryable is None else retryable

    @property
    def fix(self) -> str | Fix:
        """The hint as it was given, unless it has been replaced since; empty if there is none."""
        return self._fix if self._fix and str(self._fix) == self.hint else self.hint or ""

    def as_json(self) -> dict[str, object]:
        """Return the error as a JSON object. `code` defaults to the exit status."""
        message = self.message if self.cause is None else f"{self.message}: {self.cause}"
        return {
            "code": self.exit_code if self.code is None else self.code,
            "name": self.name,
            "message": message,
            "hint": self.hint,
            "retryable": self.retryable,
        }


class OperationFailed(RpkError):
    """The broker or this host rejected the operation, and a retry would not help. Exit 1."""


class ItemsFailed(OperationFailed):
    """Some of many items failed; their rows are already printed. Exit 1."""

    default_name = "ITEMS_FAILED"


class UsageError(RpkError):
    """The command line or a file given on it cannot be understood. Exit 2."""

    exit_code = 2
    default_name = "USAGE"


class ConfigError(UsageError):
    """A settings file, variable or -X value is wrong. Exit 2."""

    default_name = "INVALID_SETTING"
    line: int | None = None
    """The line of the file that the message names, if any."""

    def at_line(self, line: int | None) -> ConfigError:
        """Set `line`, and return this error."""
        self.line = line
        return self


class TransientError(RpkError):
    """A connection failure, timeout or missing leader; safe to retry. Exit 3."""

    exit_code = 3
    default_name = "UNAVAILABLE"
    default_retryable = True


class AuthError(RpkError):
    """Not authenticated or not authorized. Exit 4."""

    exit_code = 4
    default_name = "NOT_AUTHORIZED"


class NotFound(RpkError):
    """The named object does not exist. Exit 5."""

    exit_code = 5
    default_name = "NOT_FOUND"


class Unhealthy(RpkError):
    """The cluster is unhealthy, or a check found something fatal. Exit 10."""

    exit_code = 10
    default_name = "UNHEALTHY"


class DifferencesFound(RpkError):
    """There are differences and `--exit-code` was given. Exit 11."""

    exit_code = 11
    default_name = "DIFFERENCES_FOUND"


class InternalError(RpkError):
    """A bug in rpk; a crash report was written. Exit 70."""

    exit_code = 70
    default_name = "INTERNAL"


def output_lost(error: OSError) -> OperationFailed:
    """Return the error for a failed write to stdout, such as a full disk or a closed descriptor."""
    return OperationFailed("cannot write to stdout", cause=error.strerror, name="OUTPUT_LOST")


EXIT_CODES: Sequence[tuple[int, str]] = (
    (0, "success"),
    (1, "the operation failed, for at least one item"),
    (2, "usage error: invalid command line, configuration file or input format"),
    (3, "transient failure (connection refused, timeout, no leader); safe to retry"),
    (4, "authentication or authorization failed"),
    (5, "a named object does not exist"),
    (10, "unhealthy: a check found a fatal problem, or the access in question is denied"),
    (11, "differences found (with --exit-code)"),
    (70, "internal error; the message names a crash report"),
    (129, "terminal closed (SIGHUP)"),
    (130, "interrupted (SIGINT)"),
    (141, "stdout was closed by its reader (SIGPIPE)"),
    (143, "terminated (SIGTERM)"),
)
"""The meaning of each exit status, for `rpk help exit-codes` and rpk-exit-codes(7)."""


def result_or_raise[T](result: T | RpkError) -> T:
    """Return one item's result from a batch request, or raise its error."""
    if isinstance(result, RpkError):
        raise result
    return result


def results_or_raise[K, T](results: Mapping[K, T | RpkError]) -> dict[K, T]:
    """Return the results of a batch request, or raise its first error."""
    return {key: result_or_raise(each) for key, each in results.items()}
