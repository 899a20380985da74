"""Installs packages from conda-forge with py-rattler, so that a build needs no conda program."""

import asyncio
import shutil
import sys
from pathlib import Path

import rattler
from rattler.exceptions import GatewayError, InstallerError, SolverError

GLIBC = (2, 28)
"""The oldest glibc on which a release runs. Packages are chosen for it, not for the build host's."""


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
    oldest_host = rattler.VirtualPackageOverrides(libc=rattler.Override.string(f"{GLIBC[0]}.{GLIBC[1]}"))
    records = await rattler.solve(
        ["conda-forge"],
        [spec],
        gateway=rattler.Gateway(cache / "index", client=client),
        virtual_packages=rattler.VirtualPackage.detect(oldest_host),
    )
    await rattler.install(records, prefix, cache_dir=cache / "packages", client=client, show_progress=False)
