"""Masks the credentials in URLs: the user information and query parameters with a secret-looking name.

It uses patterns, not `urlsplit`, because a URL that does not parse must be masked too.
"""

import re
from urllib.parse import quote, unquote

MASK = "[secret]"
_MASKS = (MASK, "[REDACTED]")
"""The second appears in debug bundles, from which users may copy a URL."""
_SEARCHED_CHARS_MIN = 4
"""Shorter secrets are not searched for outside a URL, because they would match ordinary text."""

_URL = re.compile(r"\s*[a-zA-Z][\w+.-]*://")
# Azure puts the container's name before the @, and the SSH user git is no secret.
_START = r"(?<=://)(?<!abfs://)(?<!abfss://)(?<!wasb://)(?<!wasbs://)(?!(?<=ssh://)git@)"
# The second alternative is a password with an unescaped /, ? or #: a colon that no port follows.
_USER = re.compile(rf"(?s){_START}(?:[^/?#]+|[^/?#:@\[]*:(?!\d*(?:[/?#]|$)).{{1,4096}}?)(?=@)")
_USER_IN_TEXT = re.compile(rf'{_START}(?:[^\s"/?#]+|[^\s"/?#:@\[]*:(?!\d+\b)[^\s"]{{1,4096}}?)(?=@)')
_NAME = (
    r"(?i)([?&;#](?:code|sas|(?=[\w.%-]{0,64}?(?:token|secret|pass|pwd|key|sig|credential|auth|jwt))"
    r"[\w.%-]{1,128})=)"
)
_PARAMETER = re.compile(rf"{_NAME}([^&]+)")
_PARAMETER_IN_TEXT = re.compile(rf'{_NAME}([^&\s"]*[^&\s"\\\',:;)])')
_ORIGIN = re.compile(r"[^/]*//[^/?#]*")


def mask_url(url: str) -> str:
    """Mask the credentials of a URL, or of an address that lacks the scheme."""
    if not _URL.match(url):
        return mask_url(f"x://{url}").removeprefix("x://")
    return _PARAMETER.sub(rf"\1{MASK}", _USER.sub(MASK, url, count=1))


def mask_setting[Value](value: Value) -> Value:
    """Mask a setting that is a URL or a list of URLs. Other values are returned unchanged."""
    masked: object = value
    if isinstance(value, list):
        masked = [mask_setting(item) for item in value]
    elif isinstance(value, str) and _URL.match(value):
        masked = mask_url(value)
    return masked  # type: ignore[return-value]


def mask_text(text: str, *urls: str | None, mask: str = MASK) -> str:
    """Mask the URLs in a message, and the credentials of `urls` wherever a library has quoted them."""
    for url in filter(None, urls):
        text = text.replace(url, mask_url(url))
        for secret in sorted(secrets_of(url), key=len, reverse=True):
            text = text.replace(secret, mask)
    return _PARAMETER_IN_TEXT.sub(rf"\1{mask}", _USER_IN_TEXT.sub(mask, text))


def secrets_of(url: str) -> set[str]:
    """Return the password, or the user if there is none, and the secret parameters, in their usual encodings."""
    if not _URL.match(url):
        return set()
    secrets = [value for _, value in _PARAMETER.findall(url)]
    if user := _USER.search(url):
        password = user[0].partition(":")[2] or user[0]
        # http.client reports the text after the last colon as an invalid port.
        secrets += [password, f"{unquote(password).rpartition(':')[2]}@"]
        # Parsers end the host at an unescaped /, ? or #, and quote what precedes it.
        if cut := re.match(r"([^/?#]*)[/?#]", user[0]):
            secrets += [cut[1], cut[1].rpartition(":")[2]]
    forms = {form for each in secrets for form in (each, unquote(each), quote(unquote(each), safe=""))}
    return {form for form in forms if len(form) >= _SEARCHED_CHARS_MIN and not _contains_mask(unquote(form))}


def is_masked(value: object) -> bool:
    """Return whether a setting is a URL with a mask in it, or a list that has one."""
    if isinstance(value, list):
        return any(map(is_masked, value))
    return isinstance(value, str) and _URL.match(value) is not None and _contains_mask(value)


def with_stored_credentials(value: object, stored: object) -> object:
    """Replace the masks in a setting with the credentials of its stored value.

    Raises `ValueError` if the stored value lacks one of them, or has another scheme, host or port:
    credentials are never sent to a server for which they were not entered.
    """
    if not is_masked(value):
        return value
    if value == mask_setting(stored):
        return stored
    if isinstance(value, str) and isinstance(stored, str) and _origin(value) == _origin(stored):
        user, parameters = _USER.search(stored), dict(_parameters(stored))
        given_user = _USER.search(value)
        missing = [name for name, text in _parameters(value) if text == MASK and name not in parameters]
        keeps_user = given_user is not None and given_user[0] == MASK
        # A mask in any other part of the URL cannot be restored, so the URL is rejected.
        rest = _PARAMETER.sub(lambda each: "" if each[2] == MASK else each[0], value)
        rest = rest.replace(MASK, "", 1) if keeps_user else rest
        if not missing and not _contains_mask(rest) and (user or not keeps_user):
            value = _PARAMETER.sub(
                lambda each: each[1] + parameters[each[1][1:]] if each[2] == MASK else each[0], value
            )
            return value.replace(MASK, user[0], 1) if user and keeps_user else value
    raise ValueError(
        f"the URL has {MASK} in place of credentials that are not stored for this address; write them out in the URL"
    )


def _parameters(url: str) -> list[tuple[str, str]]:
    return [(name[1:], value) for name, value in _PARAMETER.findall(url)]


def _origin(url: str) -> str | None:
    match = _ORIGIN.match(mask_url(url).replace(f"{MASK}@", "", 1))
    return match[0].lower() if match else None


def _contains_mask(text: str) -> bool:
    return any(mask in text for mask in _MASKS)
