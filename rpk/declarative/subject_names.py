"""Subject names with a context, such as `:.staging:orders-value`. Each context has its own schema IDs. Pure."""

import re

_CONTEXT = re.compile(r":\.[^:]*:")


def context_of(subject: str) -> str:
    """Return a subject's context prefix, such as `:.staging:`, or "" for the default context."""
    match = _CONTEXT.match(subject.removeprefix(":.:"))
    return match[0] if match else ""


def referenced_subject(used: str, referrer: str) -> str:
    """Return the full name of a referenced subject, which is in the referrer's context unless it names one."""
    return used.removeprefix(":.:") if _CONTEXT.match(used) else context_of(referrer) + used
