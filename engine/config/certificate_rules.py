"""`kafka_mtls_principal_mapping_rules`: maps the subject of a client certificate to a user name.

    RULE:^CN=([^,]+),OU=apps,.*$/$1/L    the first group of the expression, in lower case (U: upper)
    DEFAULT                              the whole subject

The subject is in RFC 2253 form, most specific part first: ``CN=app,OU=apps,O=Example``. The first rule whose
expression matches the whole subject applies. A slash in an expression or replacement is escaped with a
backslash. The syntax is Apache Kafka's.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

NAME_CHARS_MAX = 255
DEFAULT = "DEFAULT"
_RULE = re.compile(r"RULE:((?:\\.|[^\\/])+)/((?:\\.|[^\\/])*)/([LU]?)")
_GROUP = re.compile(r"\$(\d)")


@dataclass(frozen=True, slots=True)
class CertificateRule:
    """A rule that maps a certificate subject to a user name."""

    pattern: re.Pattern[str] | None = None
    """None for the `DEFAULT` rule."""
    replacement: str = ""
    case: str = ""
    """Case conversion: L (lower), U (upper) or empty (none)."""

    @classmethod
    def parse(cls, text: str) -> CertificateRule:
        """Parse a rule. Raises ValueError with the reason if it is invalid."""
        if text.strip() == DEFAULT:
            return cls()
        match = _RULE.fullmatch(text.strip())
        if match is None:
            raise ValueError(f"invalid rule {text!r}: expected DEFAULT or RULE:pattern/replacement/[LU]")
        expression, replacement, case = match.groups()
        try:
            pattern = re.compile(expression)
        except re.error as error:
            raise ValueError(f"{expression!r} is not a valid regular expression: {error}") from None
        if any(int(number) > pattern.groups for number in _GROUP.findall(replacement)):
            raise ValueError(f"{replacement!r} refers to a group that {expression!r} does not have")
        return cls(pattern, replacement.replace("\\/", "/"), case)

    def user(self, subject: str) -> str | None:
        """Return the user name, or None if the rule does not match. The regular expression has no time limit."""
        if self.pattern is None:
            return subject
        match = self.pattern.fullmatch(subject)
        if match is None:
            return None
        name = _GROUP.sub(lambda group: match[int(group[1])] or "", self.replacement)
        return {"L": name.lower(), "U": name.upper()}.get(self.case, name)


def user_of(subject: str, rules: Sequence[CertificateRule]) -> str | None:
    """Return the user name from the first matching rule, or None if no rule matches or the name is invalid."""
    name = next((name for rule in rules if (name := rule.user(subject)) is not None), None)
    return name if name and name.isprintable() and len(name) <= NAME_CHARS_MAX else None
