"""`make release`: add the container image, the Helm chart and checksums to the packages of `make dist`.

The image is built with `$RUNTIME`, by default docker; podman takes the same arguments. Nothing is uploaded.
"""

import hashlib
import os
import shutil
import sys
from pathlib import Path

from tools.conda_forge import create_environment
from tools.one_file import BUILD, CONDA_CACHE, DIST, ROOT, run
from tools.package_version import identify


def save_image(version: str) -> Path:
    """Build the Containerfile, and save the image as an archive for `docker load`."""
    runtime = os.environ.get("RUNTIME", "docker")
    if not shutil.which(runtime):
        sys.exit(f"error: {runtime} is not installed\nhint: install it, or run make release RUNTIME=podman")
    image, archive = f"localhost/rpk:{version}", DIST / f"rpk-image-{version}.tar"
    archive.unlink(missing_ok=True)
    run(runtime, "build", "--tag", image, "--file", ROOT / "Containerfile", ROOT)
    run(runtime, "save", "--output", archive, image)
    return archive


def find_helm() -> Path:
    """Return the Helm on the PATH, or else install conda-forge's."""
    if installed := shutil.which("helm"):
        return Path(installed)
    prefix = BUILD / "helm"
    if not (prefix / "bin" / "helm").exists():
        create_environment(prefix, "kubernetes-helm 4.*", CONDA_CACHE)
    return prefix / "bin" / "helm"


def package_chart(helm: Path, version: str, directory: Path) -> Path:
    """Package the chart, which keeps its own version, with `version` as that of the application."""
    for old in directory.glob("rpk-*.tgz"):
        old.unlink()
    run(
        helm,
        "package",
        ROOT / "rpk" / "kubernetes" / "chart",
        "--app-version",
        version,
        "--destination",
        directory,
    )
    return next(directory.glob("rpk-*.tgz"))


def write_checksums(files: list[Path], target: Path) -> None:
    """Write the digests of `files` in the format of `sha256sum --check`. They must be in the directory of `target`."""
    lines = []
    for path in files:
        with path.open("rb") as file:
            lines.append(f"{hashlib.file_digest(file, 'sha256').hexdigest()}  {path.name}\n")
    target.write_text("".join(lines))


def main() -> None:
    version = identify(ROOT).version
    # The release workflow downloads the builds of other machines into these directories.
    files = [path.replace(DIST / f"rpk-{path.parent.name}") for path in DIST.glob("built/*/rpk")]
    for path in DIST.glob("built/*/*"):
        path.replace(DIST / path.name)
    for pattern in ("rpk", f"rpk_{version}_*.deb", f"rpk-{version}-*.whl"):
        if not (matches := list(DIST.glob(pattern))):
            sys.exit(f"error: dist/{pattern} is missing\nhint: run make dist on Debian or Ubuntu")
        files += matches
    files += [package_chart(find_helm(), version, DIST), save_image(version)]
    write_checksums(files, DIST / "SHA256SUMS")
    sys.stdout.write((DIST / "SHA256SUMS").read_text())


if __name__ == "__main__":
    main()
