"""A profile in one file that works on another machine: it holds the CA certificates instead of their paths."""

import hashlib
import os
from typing import Any

from rpk.config.settings import Settings
from rpk.system import files

CA_TEXT = "ca_certificate"
_SECTIONS = ("kafka_api", "admin_api", "schema_registry")


def for_user(settings: Settings, user: str, password: str, mechanism: str) -> dict[str, Any]:
    """Return a profile with the addresses and CAs of `settings`, and none of their credentials."""
    login = {"user": user, "password": password, "mechanism": mechanism}
    profile: dict[str, Any] = {section: {} for section in _SECTIONS}
    profile["kafka_api"] = {"brokers": list(settings.brokers), "sasl": login}
    if not settings.is_default("admin.hosts"):
        profile["admin_api"]["addresses"] = list(settings.admin_addresses)
    if not settings.is_default("registry.hosts"):
        profile["schema_registry"]["addresses"] = list(settings.registry_addresses)
    for section, tls in zip(
        _SECTIONS, (settings.kafka_tls, settings.admin_tls, settings.registry_tls), strict=True
    ):
        if tls is not None:
            profile[section]["tls"] = {CA_TEXT: _certificates(tls.ca_file)} if tls.ca_file else {}
    return profile


def _certificates(path: str) -> str:
    """Return the certificates of a PEM file, which may also hold a private key."""
    begin, end = "-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----"
    blocks = files.read_required(path).split(begin)[1:]
    return "".join(f"{begin}{block.partition(end)[0]}{end}\n" for block in blocks)


def store_certificates(profile: dict[str, Any], profiles_path: str) -> None:
    """Move the profile's CA certificates into files next to rpk.yaml."""
    for section in map(profile.get, _SECTIONS):
        tls = section.get("tls") if isinstance(section, dict) else None
        if isinstance(tls, dict) and CA_TEXT in tls:
            text = str(tls.pop(CA_TEXT))
            name = f"{hashlib.sha256(text.encode()).hexdigest()[:16]}.pem"
            tls["ca_file"] = os.path.join(
                os.path.dirname(os.path.abspath(profiles_path)), "authorities", name
            )
            files.write_text(tls["ca_file"], text)
