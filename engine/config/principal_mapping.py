"""`oidc_principal_mapping`: selects the token claim that holds the user name, and optionally rewrites it.

    $.sub                           the claim, unchanged
    $.user.email/([^@]+)@.*/$1/L    a nested claim; the first group of the expression, in lower case (U: upper)
    $['https://example.com/user']   a claim whose name has dots or slashes, in JSONPath's bracket notation

The expression must match the whole claim. The syntax is Redpanda's, plus the brackets.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

NAME_CHARS_MAX = 255
_STEP = re.compile(r"""\.?\['([^']+)'\]|\.?\["([^"]+)"\]|\.((?:(?!\[['"])[^./\s])+)""")
_SHAPE = re.compile(
    rf"\$(?P<path>(?>{_STEP.pattern})+)(?:/(?P<expression>.+)/(?P<replacement>[^/]*)/(?P<case>[LU]?))?"
)
_GROUP = re.compile(r"\$(\d)")


def claim_at(path: Sequence[str], claims: Mapping[str, object]) -> str | None:
    """Return the string claim at `path`, or None."""
    value: object = claims
    for name in path:
        value = value.get(name) if isinstance(value, Mapping) else None
    return value if isinstance(value, str) else None


def path_text(path: Sequence[str]) -> str:
    """Format a claim path in the mapping's syntax."""
    return "$" + "".join(f"[{name!r}]" if re.search(r"[./\s]", name) else f".{name}" for name in path)


@dataclass(frozen=True, slots=True)
class PrincipalMapping:
    """A mapping from a token's claims to a user name."""

    claim: tuple[str, ...]
    """The path of the claim, outermost name first."""
    pattern: re.Pattern[str] | None = None
    replacement: str = ""
    case: str = ""
    """Case conversion: L (lower), U (upper) or empty (none)."""

    @classmethod
    def parse(cls, text: str) -> PrincipalMapping:
        """Parse a mapping. Raises ValueError with the reason if it is invalid."""
        match = _SHAPE.fullmatch(text)
        if match is None:
            raise ValueError(
                "must be a claim such as $.sub or $['https://example.com/user'],"
                " or $.email/([^@]+)@.*/$1/L to extract part of a claim"
            )
        parts = match.groupdict(default="")
        expression, replacement, case = parts["expression"], parts["replacement"], parts["case"]
        claim = tuple("".join(step) for step in _STEP.findall(parts["path"]))
        if not expression:
            return cls(claim)
        try:
            pattern = re.compile(expression)
        except re.error as error:
            raise ValueError(f"{expression!r} is not a valid regular expression: {error}") from None
        if any(int(number) > pattern.groups for number in _GROUP.findall(replacement)):
            raise ValueError(f"{replacement!r} refers to a group that {expression!r} does not have")
        return cls(claim, pattern, replacement, case)

    def user(self, value: str) -> str | None:
        """Return the user name for a claim's value, or None. The regular expression has no time limit."""
        if self.pattern is not None:
            match = self.pattern.fullmatch(value)
            if match is None:
                return None
            value = _GROUP.sub(lambda group: match[int(group[1])] or "", self.replacement)
        value = {"L": value.lower, "U": value.upper}.get(self.case, lambda text=value: text)()
        return value if value.isprintable() and 0 < len(value) <= NAME_CHARS_MAX else None
