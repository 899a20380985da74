"""The context, parameter types and result types of console operations."""

import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, NamedTuple

import msgspec

from rpk.config.run import Run
from rpk.out.errors import AuthError, RpkError
from rpk.out.fix import Fix
from rpk.out.wording import plural

POLL_S = 4.0
"""Timeout of requests that the page polls. With a broker down, a partial response is better than a late one."""

Json = dict[str, Any]
Name = Annotated[str, msgspec.Meta(min_length=1, max_length=4096)]
Names = Annotated[tuple[Name, ...], msgspec.Meta(max_length=100)]
Int32 = Annotated[int, msgspec.Meta(ge=0, lt=1 << 31)]
Offset = Annotated[str, msgspec.Meta(pattern="^[0-9]{1,18}$")]
"""An offset as a string, because JavaScript rounds integers above 2^53."""


class Params(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The parameters of an operation, validated before it runs."""


@dataclass(frozen=True, slots=True)
class Call:
    """The context of one console request: its cluster and credentials. It is used on a worker thread."""

    run: Run
    cluster_flags: tuple[str, ...]
    anonymous: Run | None = None
    """A run against the same cluster without credentials; set only if the user logged in."""

    def command(self, words: str, arguments: Sequence[str] = (), *flags: str) -> str:
        """Return the command line `rpk WORDS ARGUMENTS FLAGS` for this cluster, quoted for a shell."""
        options = [*flags, *self.cluster_flags]
        looks_like_flag = any(each.startswith("-") for each in arguments)
        rest = [*options, "--", *arguments] if looks_like_flag else [*arguments, *options]
        return " ".join(map(_quoted, ["rpk", *words.split(), *rest]))

    def validate(self, change: Callable[[Call], object]) -> None:
        """Have the cluster validate a change. It may use only clients that obey `Options.dry_run`."""
        self.run.options.dry_run = True
        try:
            change(self)
        finally:
            self.run.options.dry_run = False

    def require_authentication(self, api: str, probe: Callable[[Run], object]) -> None:
        """Raise AuthError if a logged-in user could bypass ACLs through this API, because `probe` succeeds
        without credentials.
        """
        if self.anonymous is None:
            return
        try:
            probe(self.anonymous)
        except AuthError:
            return
        raise AuthError(
            f"the console does not make changes through the {api} of this cluster",
            cause="it accepts requests without authentication, so it would not check your permissions",
            hint="require authentication with rpk security enable",
            name="API_NOT_PROTECTED",
        )


def _quoted(word: str) -> str:
    """Quote for a shell. A terminal would obey pasted control characters, so they are escaped, as bash and zsh read them."""
    if word.isprintable():
        return shlex.quote(word)
    plain = (
        chr(byte) if 32 <= byte < 127 and byte not in b"\\'" else f"\\x{byte:02x}" for byte in word.encode()
    )
    return f"$'{''.join(plain)}'"


class Step(NamedTuple):
    """One row in the preview of a change: an item with its old and new value. None means no value."""

    what: str
    old: str | None
    new: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """A validated change. The console keeps it, so that `apply` does exactly what was shown."""

    summary: str
    command: str
    apply: Callable[[Call], Json]
    """Performs the change and returns at least `message`. Raises RpkError."""
    steps: Sequence[Step] = ()
    warnings: Sequence[str] = ()
    diff: Sequence[str] = ()
    """The lines of a unified diff, for a change that edits a text."""
    confirmation: str = ""
    """Text that the user must type to confirm a change that destroys data."""


def advice(fix: str | Fix) -> str:
    """Word a fix for a browser, where settings come from a profile and no flag can be passed."""
    if isinstance(fix, Fix) and fix.property:
        return f"{fix.worded('')} (settings are in the console's profile)"
    return str(fix)


def error_json(error: RpkError, for_cluster: Callable[[str], str] = str) -> Mapping[str, str | None]:
    """Convert an error to the JSON form that the page displays."""
    return {
        "name": error.name,
        "message": error.message,
        "cause": error.cause,
        "hint": for_cluster(advice(error.fix)) or None,
    }


def as_json_string(number: int | None) -> str | None:
    """Convert an offset or count to a string, because JavaScript rounds integers above 2^53."""
    return None if number is None else str(number)


def pluralize(count: int, noun: str) -> str:
    """Return `1 record` or `2,000 records`."""
    return f"{count:,} {plural(count, noun)}"


def sentence(statement: str) -> str:
    """Convert a statement of the CLI, which starts in lower case and has no period, to a sentence."""
    return f"{statement[0].upper()}{statement[1:]}."
