"""`sasl_kerberos_principal_mapping`: maps a Kerberos principal to a user name, in Kafka's and Redpanda's
syntax.

    DEFAULT                                    the first component of a principal in the broker's realm
    RULE:[1:$1]                                the component of a one-component principal, in any realm
    RULE:[2:$1@$0](.*@EXAMPLE.COM)s/@.*//L     for two components: format, match, substitute, convert to lower case

The first matching rule applies. `$0` is the realm and `$1` the first component. ``/g`` replaces all
occurrences; L and U convert the case.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

_RULE = re.compile(r"RULE:\[(\d+):([^\]]*)\](?:\((.*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?")
_PART = re.compile(r"\$(\d)")


@dataclass(frozen=True, slots=True)
class KerberosName:
    """A Kerberos principal, such as ``alice@EXAMPLE.COM`` or ``service/host@EXAMPLE.COM``."""

    parts: tuple[str, ...]
    realm: str

    @classmethod
    def parse(cls, text: str) -> KerberosName:
        """Split a principal into components and realm. Accepts any string."""
        name, _, realm = text.rpartition("@")
        return cls(tuple(name.split("/")), realm)


@dataclass(frozen=True, slots=True)
class KerberosRule:
    """A rule that maps a Kerberos principal to a user name."""

    parts: int = 0
    """The number of components that a principal must have; 0 for the DEFAULT rule."""
    text: str = ""
    match_pattern: re.Pattern[str] | None = None
    replace_pattern: re.Pattern[str] | None = None
    replacement: str = ""
    replaces_all: bool = False
    case: str = ""

    @classmethod
    def parse(cls, text: str) -> KerberosRule:
        """Parse a rule. Raises ValueError with the reason if it is invalid."""
        if text == "DEFAULT":
            return cls()
        match = _RULE.fullmatch(text)
        if match is None or not int(match[1]):
            raise ValueError(
                f"invalid rule {text!r}: expected DEFAULT or a rule such as RULE:[1:$1](.*)s/from/to/g/L"
            )
        count, template, match_pattern, replace_pattern, replacement, replace_all, case = match.groups(
            default=""
        )
        if any(int(number) > int(count) for number in _PART.findall(template)):
            raise ValueError(f"{text!r} refers to a component beyond the {count} that the rule matches")
        try:
            return cls(
                int(count),
                template,
                re.compile(match_pattern) if match_pattern else None,
                re.compile(replace_pattern) if replace_pattern else None,
                replacement,
                bool(replace_all),
                case,
            )
        except re.error as error:
            raise ValueError(f"{text!r} has an invalid regular expression: {error}") from None

    def user(self, name: KerberosName, own_realm: str) -> str | None:
        """Return the user name, or None if the rule does not match. The regular expressions have no time limit."""
        if not self.parts:
            return name.parts[0] if name.realm == own_realm else None
        if self.parts != len(name.parts):
            return None
        text = _PART.sub(lambda part: (name.realm, *name.parts)[int(part[1])], self.text)
        if self.match_pattern is not None and not self.match_pattern.fullmatch(text):
            return None
        if self.replace_pattern is not None:
            text = self.replace_pattern.sub(
                lambda _: self.replacement, text, count=0 if self.replaces_all else 1
            )
        return {"L": text.lower(), "U": text.upper()}.get(self.case, text)


def user_of(rules: Sequence[KerberosRule], name: KerberosName, broker_principal: KerberosName) -> str | None:
    """Return the user name from the first matching rule; `broker_principal` is the broker's principal.

    Return None if no rule matches, or if the name is empty, unprintable or still contains ``/`` or ``@``.
    """
    user_name = next(
        (user for rule in rules if (user := rule.user(name, broker_principal.realm)) is not None), None
    )
    if not user_name or not user_name.isprintable() or {"/", "@"} & set(user_name):
        return None
    return user_name
