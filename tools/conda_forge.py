"""Installs packages from conda-forge with py-rattler, so that a build needs no conda program.

As a program, it installs the clone's own Python: `python -m tools.conda_forge PREFIX SPEC CACHE`. That runs under Python 3.8 and later.
"""

import asyncio
import os
import shutil
import sys
from pathlib import Path

import rattler
from rattler.exceptions import GatewayError, InstallerError, SolverError

from tools.install import GLIBC

TRUST_STORES = (
    "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
)  # fmt: skip


def create_environment(prefix: Path, spec: str, cache: Path) -> Path:
    """Replace `prefix` with the newest package that matches `spec` and its dependencies, and return `prefix`."""
    shutil.rmtree(prefix, ignore_errors=True)
    try:
        asyncio.run(_install(prefix, spec, cache))
    except (GatewayError, InstallerError, SolverError) as error:
        sys.exit(
            f"error: cannot install {spec} from conda-forge: {error}\n"
            "hint: check the network; behind a proxy, set HTTPS_PROXY and SSL_CERT_FILE"
        )
    return prefix


async def _install(prefix: Path, spec: str, cache: Path) -> None:
    client = rattler.Client.default_client(timeout=600)
    # Packages are chosen for the oldest supported host, not for this one.
    oldest_host = rattler.VirtualPackageOverrides(libc=rattler.Override.string(f"{GLIBC[0]}.{GLIBC[1]}"))
    records = await rattler.solve(
        ["conda-forge"],
        [spec],
        gateway=rattler.Gateway(cache / "index", client=client),
        virtual_packages=rattler.VirtualPackage.detect(oldest_host),
    )
    await rattler.install(records, prefix, cache_dir=cache / "packages", client=client, show_progress=False)


def trust_as_the_host(prefix: Path) -> None:
    """Point the environment's OpenSSL at the host's CA certificates, which may include a private CA."""
    if store := next((each for each in TRUST_STORES if Path(each).is_file()), None):
        default = prefix / "ssl" / "cert.pem"
        default.unlink(missing_ok=True)
        default.symlink_to(store)


if __name__ == "__main__":
    status = 1
    try:
        trust_as_the_host(create_environment(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])))
        status = 0
    except SystemExit as error:
        sys.stderr.write(f"{error}\n")
    except KeyboardInterrupt:
        status = 130
    # A thread of py-rattler may still be completing the last call, and aborts an interpreter that is shutting down.
    os._exit(status)
