"""Fetches an OpenID Connect provider's signing keys, and validates tokens with them.

These functions block, so call them in a thread; importing `jwt` alone takes 0.3 s. Sources: RFC 7519
(tokens), RFC 7517 (keys), OpenID Connect Discovery 1.0.
"""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from engine.base.errors import OperatingError
from engine.base.nesting import check_depth, parse_json
from engine.config.principal_mapping import PrincipalMapping, claim_at, path_text
from engine.config.url_credentials import mask_text
from engine.security.errors import LoginFailed

if TYPE_CHECKING:
    from jwt import PyJWK

TOKEN_BYTES_MAX = 64 * 1024
DOCUMENT_BYTES_MAX = 1 << 20
"""Size limit for the provider's responses."""
RESPONSE_SECONDS_MAX = 5.0
USER_AGENT = "rpk-broker"
"""Firewalls in front of many providers reject urllib's default."""
ALGORITHMS = {
    "RSA": ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512"),
    "EC": ("ES256", "ES384", "ES512"),
    "OKP": ("EdDSA",),
}
"""The signature algorithms allowed for each key type. All are asymmetric, so a public key cannot sign."""


class ProviderError(OperatingError):
    """The provider's keys cannot be fetched or are invalid."""


class UnknownKey(LoginFailed):
    """The token is signed with a key that the provider did not publish at the last fetch."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenRules:
    """The properties that begin with ``oidc_``."""

    discovery_url: str
    audience: str
    mapping: str
    """The claim mapping, in the syntax of `PrincipalMapping`."""
    skew_s: int
    """The tolerated clock skew between the provider and the broker."""
    refresh_s: int
    """The interval between fetches of the keys."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Provider:
    """An identity provider's issuer name and signing keys."""

    issuer: str
    keys: Mapping[str | None, PyJWK]
    """The keys by key id."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Token:
    """A validated token."""

    name: str
    """The value of the claim that names the user."""
    expires_at_s: float
    """The expiry time, in Unix seconds."""


def fetch_provider(discovery_url: str) -> Provider:
    """Fetch a provider's issuer name and keys. Raises `ProviderError`."""
    try:
        return _fetch_provider(discovery_url)
    except ProviderError as error:
        raise ProviderError(mask_text(str(error), discovery_url)) from None


def _fetch_provider(discovery_url: str) -> Provider:
    import jwt

    document = _fetch_json(discovery_url)
    issuer, keys_url = document.get("issuer"), document.get("jwks_uri")
    if not isinstance(issuer, str) or not isinstance(keys_url, str):
        raise ProviderError(f"{discovery_url} names no issuer or no jwks_uri")
    keys: dict[str | None, PyJWK] = {}
    entries = _fetch_json(keys_url).get("keys")
    for entry in entries if isinstance(entries, list) else ():
        # Use only asymmetric signing keys, and skip those that the library does not support.
        if isinstance(entry, dict) and entry.get("kty") in ALGORITHMS and entry.get("use", "sig") == "sig":
            try:
                keys[entry.get("kid")] = jwt.PyJWK(entry)
            except jwt.PyJWTError:
                continue
    if not keys:
        raise ProviderError(f"{keys_url} has no signing key")
    return Provider(issuer=issuer, keys=keys)


def _fetch_json(url: str) -> dict[str, Any]:
    """Fetch a JSON object from a URL."""
    import http.client
    import ssl
    import urllib.request

    if not url.startswith(("https://", "http://")):
        raise ProviderError(f"{url!r} is not an HTTP or HTTPS URL")
    deadline = time.monotonic() + RESPONSE_SECONDS_MAX
    text = bytearray()
    try:
        context = ssl.create_default_context()
        # Python 3.13 turns this on. It rejects CAs without a keyUsage extension, which curl, Go and Java accept.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        request = urllib.request.Request(url, headers={"User-Agent": USER_AGENT})
        with urllib.request.urlopen(request, timeout=RESPONSE_SECONDS_MAX, context=context) as response:
            while part := response.read1(1 << 16):
                text += part
                if len(text) > DOCUMENT_BYTES_MAX or time.monotonic() > deadline:
                    raise ProviderError(f"{url} exceeded the response size or time limit")
        document = parse_json(text)
    except (OSError, ValueError, http.client.HTTPException) as error:
        raise ProviderError(f"{url} cannot be read: {error}") from error
    if not isinstance(document, dict):
        raise ProviderError(f"{url} did not return a JSON object")
    return document


def _bind_key(key: PyJWK, algorithm: object) -> PyJWK:
    """Return the key for a token's algorithm, which may be any of its key type's. PyJWT 3 accepts only such keys."""
    import jwt

    if algorithm not in ALGORITHMS[key.key_type or ""]:
        raise jwt.InvalidAlgorithmError("The specified alg value is not allowed")
    return jwt.PyJWK(key.Algorithm.to_jwk(key.key, as_dict=True), str(algorithm))


def check_token(text: str, provider: Provider, rules: TokenRules) -> Token:
    """Verify a token's signature, issuer, audience and expiry. Raises `LoginFailed` or its subclass `UnknownKey`."""
    import jwt

    try:
        for part in text.split(".", 2)[:2]:  # the header and the claims
            check_depth(jwt.utils.base64url_decode(part))
        header = jwt.get_unverified_header(text)
        key_id = header.get("kid")
        key = provider.keys.get(key_id) or provider.keys.get(None)
        if key is None and key_id is None and len(provider.keys) == 1:
            (key,) = provider.keys.values()
        if key is None:
            raise UnknownKey(
                f"the token is signed with key {str(key_id)[:100]!r}, which the identity provider does not publish"
            )
        unverified = jwt.decode(text, options={"verify_signature": False})
        # Amazon Cognito's access tokens name the application in client_id, and have no aud.
        audience_claim = "client_id" if "aud" not in unverified and "client_id" in unverified else "aud"
        claims: dict[str, Any] = jwt.decode(
            text,
            _bind_key(key, header.get("alg")),
            audience=rules.audience if audience_claim == "aud" else None,
            issuer=provider.issuer,
            leeway=rules.skew_s,
            options={"require": ["exp", "iss", audience_claim], "enforce_minimum_key_length": True},
        )
        if audience_claim == "client_id" and not (rules.audience and claims["client_id"] == rules.audience):
            raise jwt.InvalidAudienceError("Audience doesn't match")
        expires_at_s = float(claims["exp"]) + rules.skew_s
    except (jwt.InvalidIssuerError, jwt.InvalidAudienceError) as error:
        is_issuer = isinstance(error, jwt.InvalidIssuerError)
        claim, expected = ("iss", provider.issuer) if is_issuer else (audience_claim, rules.audience)
        raise LoginFailed(
            f"the token is not valid: {error}: its {claim} is {str(unverified.get(claim))[:200]!r}, and not {expected!r}"
        ) from None
    except (jwt.PyJWTError, ValueError, TypeError, OverflowError) as error:
        raise LoginFailed(f"the token is not valid: {str(error)[:200]}") from None
    path = PrincipalMapping.parse(rules.mapping).claim
    name = claim_at(path, claims)
    if not name:
        raise LoginFailed(f"the token has no user name at {path_text(path)}")
    return Token(name=name, expires_at_s=expires_at_s)
