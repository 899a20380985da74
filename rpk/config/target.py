"""The rules that keep each address with the credentials and TLS settings that belong to it.

Merging the sources key by key could combine one cluster's address with another's password. `rpk.config.resolve`
applies these rules around that merge.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.config.address_sources import ADMIN, APIS, KAFKA, PROJECT_FILE, VARIABLES, Api, endpoints
from rpk.config.settings import Settings, Value
from rpk.out.errors import ConfigError

if TYPE_CHECKING:
    from collections.abc import Mapping

_TLS_KEYS = ("enabled", "insecure_skip_verify", "ca", "cert", "key")
_MECHANISM = "sasl.mechanism"


def project_settings_for(project: Mapping[str, str], profile: Mapping[str, str]) -> dict[str, str]:
    """Return the settings of a project file that apply if the user names a profile.

    The project's connection settings fill the profile's gaps, unless they may describe another cluster.
    """
    has_cluster = KAFKA.key in profile or ADMIN.key in profile
    applies = not has_cluster or (KAFKA.key in project and _overlap(project, profile, KAFKA))
    return {
        name: text
        for name, text in project.items()
        if name.startswith("globals.") or (applies and name not in profile)
    }


def refuse_conflicting_variables(settings: Settings, profile: Mapping[str, str]) -> None:
    """Raise ConfigError if a variable overrides the profile of --profile with other addresses."""
    for api in APIS:
        text, source = settings.text(api.key), settings.values[api.key].source
        if (
            source.startswith(VARIABLES)
            and api.key in profile
            and not _overlap({api.key: text}, profile, api)
        ):
            raise ConfigError(
                f"{source} and --profile {settings.profile} name different addresses",
                cause=f"the variable has {text}, and the profile has {profile[api.key]}",
                hint=f"unset {source}, or omit --profile",
                name="OTHER_CLUSTER",
            )


def confine_passwords(settings: Settings, sources: Mapping[str, Mapping[str, str]]) -> None:
    """Withhold each stored password from the addresses that only a project file names, and keep its TLS settings.

    Anyone can publish a project file. sources: the raw values of the user's own files, by source.
    """
    if not any(_is_from_project(settings, name) for name in settings.values):
        return
    for name in ("pass", "registry.pass"):
        password = settings.values[name]
        if password.source not in sources:
            continue
        own = _settings_of(sources[password.source], password.source)
        inherit_tls(own)
        foreign = tuple(api.key for api in APIS if _is_foreign(settings, own, api))
        settings.values[name] = password._replace(withheld_from=foreign)
        for api in APIS:
            if api.key not in foreign and _uses_tls(own, api):
                _restore_tls(settings, own, api, password.source)
        if (
            KAFKA.key not in foreign
            and not own.is_default(_MECHANISM)
            and _is_from_project(settings, _MECHANISM)
        ):
            _replace(settings, _MECHANISM, own.values[_MECHANISM])


def inherit_tls(settings: Settings) -> None:
    """Give each derived address the TLS settings of the address that it is derived from, unless it has its own."""
    for api in APIS:
        origin = _origin(settings, api)
        has_own = _uses_tls(settings, api) or not settings.is_default(f"{api.tls}enabled")
        if origin != api and not has_own and _uses_tls(settings, origin):
            for key in _TLS_KEYS:
                if not settings.is_default(origin.tls + key):
                    settings.values[api.tls + key] = Value(settings.text(origin.tls + key), origin.tls + key)
            settings.values[f"{api.tls}enabled"] = Value("true", f"the TLS of {origin.key}")


def withheld_hint(settings: Settings) -> str:
    """Return the next step after a failed login if a stored password was withheld, or else an empty string."""
    for password in (settings.values["pass"], settings.values["registry.pass"]):
        if password.withheld_from:
            return (
                f"the password of {password.source} is not sent to the addresses that only .rpk.yaml names; "
                "add them to the profile with rpk profile set, or pass the password in RPK_PASS"
            )
    return ""


def _origin(settings: Settings, api: Api) -> Api:
    """Return the API whose addresses determine those of `api`."""
    return next((each for each in (api, KAFKA, ADMIN) if not settings.is_default(each.key)), api)


def _is_foreign(settings: Settings, own: Settings, api: Api) -> bool:
    if not _is_from_project(settings, _origin(settings, api).key):
        return False
    try:
        return not endpoints(settings, api) <= endpoints(own, api)
    except ConfigError:  # reported when the address is used
        return True


def _is_from_project(settings: Settings, name: str) -> bool:
    return settings.values[name].source.startswith(PROJECT_FILE)


def _restore_tls(settings: Settings, own: Settings, api: Api, source: str) -> None:
    """Undo a project file's changes to the TLS of `api`. Its address may also lack the scheme that enabled TLS."""
    has_project_address = _is_from_project(settings, _origin(settings, api).key)
    for key in _TLS_KEYS:
        name = api.tls + key
        if _is_from_project(settings, name) or (has_project_address and settings.is_default(name)):
            _replace(settings, name, Value("true", source) if key == "enabled" else own.values[name])


def _replace(settings: Settings, name: str, value: Value) -> None:
    old = settings.values[name]
    settings.values[name] = value._replace(shadows=() if settings.is_default(name) else (old[:2],))


def _uses_tls(settings: Settings, api: Api) -> bool:
    try:
        tls = (
            settings.kafka_tls
            if api == KAFKA
            else settings.admin_tls
            if api == ADMIN
            else settings.registry_tls
        )
    except ConfigError:  # invalid TLS settings must fail when they are used, not become plaintext
        return True
    return tls is not None


def _overlap(first: Mapping[str, str], second: Mapping[str, str], api: Api) -> bool:
    """Return whether two sources have an address of `api` in common, which makes them one cluster."""
    try:
        return not endpoints(_settings_of(first, ""), api).isdisjoint(
            endpoints(_settings_of(second, ""), api)
        )
    except ConfigError:
        return False


def _settings_of(values: Mapping[str, str], source: str) -> Settings:
    return Settings({name: Value(text, source) for name, text in values.items()})
