"""Reads the claims of a JSON Web Token (RFC 7519) without verifying it; the broker does that."""

TOKEN_OWNER = "OWNER-OF-THE-TOKEN"
"""The placeholder for a token's user, whom only the broker can derive (oidc_principal_mapping)."""


def claims_of(token: str) -> dict[str, object]:
    """Return the token's claims, or an empty dict if it is malformed."""
    from base64 import urlsafe_b64decode

    from engine.base.nesting import parse_json

    part = token.split(".")[1] if token.count(".") == 2 else ""
    try:
        claims = parse_json(urlsafe_b64decode(part + "=" * (-len(part) % 4)))
    except ValueError:
        return {}
    return claims if isinstance(claims, dict) else {}


def user_of(token: str) -> str:
    """Return the `sub` claim, which brokers use as the principal by default."""
    return str(claims_of(token).get("sub", TOKEN_OWNER))


def expiry_of(token: str) -> float:
    """Return the expiry time in seconds since the epoch, or 0 if the token has none."""
    expiry = claims_of(token).get("exp")
    return float(expiry) if isinstance(expiry, int | float) else 0.0
