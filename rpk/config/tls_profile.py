"""The hint for a listener that requires TLS when the current settings do not enable it."""

from rpk.config import rpk_yaml
from rpk.out.errors import RpkError
from rpk.out.fix import Fix, setting_fix
from rpk.system import paths


def tls_hint(address: str, prefix: str) -> str | Fix:
    """Return a hint that names a profile with TLS for `address`, as `rpk security enable` writes one, or else
    the flags to add.

    prefix: "tls" or "admin.tls".
    """
    try:
        file = rpk_yaml.load(paths.rpk_yaml())
        for name in file.names():
            settings = rpk_yaml.settings_of(file.profile(name) or {}, file.path)
            addresses = settings.get("admin.hosts" if prefix == "admin.tls" else "brokers", "").split(",")
            if address in addresses and settings.get(f"{prefix}.enabled") == "true":
                return f"profile {name} enables TLS for this address: rpk profile use {name}"
    except RpkError:  # an invalid file is reported when the settings are resolved
        pass
    return setting_fix("add {}, and {} for a private CA", f"{prefix}.enabled=true", f"{prefix}.ca=FILE")
