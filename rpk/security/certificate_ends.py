"""Formatting of certificate expiry dates."""

import time

from rpk.client.admin import Json

DAY_S = 86_400


def expiry_date(certificate: Json) -> str | None:
    """Return the expiry date (UTC) of a certificate from the Admin API, or None without one."""
    return None if certificate is None else time.strftime("%Y-%m-%d", time.gmtime(_expiry_s(certificate)))


def days_left(certificate: Json) -> int | None:
    """Return the whole days until a certificate expires, by this host's clock; negative if it has expired."""
    return None if certificate is None else int((_expiry_s(certificate) - time.time()) // DAY_S)


def _expiry_s(certificate: Json) -> float:
    end = certificate["not_after"]
    if isinstance(end, (int, float)):
        return end
    from datetime import UTC, datetime

    expiry = datetime.fromisoformat(str(end))
    return (expiry if expiry.tzinfo else expiry.replace(tzinfo=UTC)).timestamp()
