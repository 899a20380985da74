"""`make dist`: build rpk and the broker for servers, in `dist/`.

  rpk                     a single executable that includes Python: a shell stub (`one_file.sh`) followed by an archive
  rpk_VERSION_ARCH.deb    that executable as a Debian package
  rpk-VERSION-….whl       a wheel, for hosts that have Python

Python and its shared libraries come from conda-forge, whose builds are relocatable and run on glibc 2.28 and
later. micromamba fetches them, so every build has the newest OpenSSL. Downloads are cached in `build/dist`.

The `tiered` extra is always included. `make dist EXTRAS=query,iceberg` adds other extras of pyproject.toml.
"""

import gzip
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD, DIST = (ROOT / "build" / "dist").resolve(), ROOT / "dist"
LOCK = "requirements.lock"
LOCKED = {"cwd": ROOT, "env": os.environ | {"PIP_CONSTRAINT": LOCK, "PIP_BUILD_CONSTRAINT": LOCK}}
"""Options of `run` that make pip use the locked versions. The path is relative because pip splits it at spaces."""
PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
LIBRARIES = (
    "libbz2.so.1.0", "libcrypto.so.3", "libexpat.so.1", "libffi.so.8", "libgcc_s.so.1", "liblzma.so.5", "libsqlite3.so.0",
    "libssl.so.3", "libuuid.so.1", "libz.so.1",
)  # fmt: skip
"""The shared libraries that Python's extension modules and the wheels load."""
UNUSED_MODULES = (
    "_crypt", "_curses", "_curses_panel", "_dbm", "_gdbm", "_test*", "_tkinter", "_xxtestfuzz", "_xxsubinterpreters", "nis", "readline", "xxlimited*",
)  # fmt: skip
UNUSED_PACKAGES = (
    "config-*", "distutils", "ensurepip", "idlelib", "lib2to3", "pydoc_data", "test", "tkinter", "turtledemo", "venv",
)  # fmt: skip
OPENSSL_PREFIX = "/etc/rpk"
"""The bundled OpenSSL looks for its configuration, certificates and providers below this, which only root can create."""
GLIBC = (2, 28)
DEBIAN = {"x86_64": "amd64", "aarch64": "arm64"}


def main() -> None:
    """Build the wheel, the executable and the Debian package."""
    if not (micromamba := shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")):
        sys.exit(
            "error: make dist needs micromamba\nhint: https://mamba.readthedocs.io has one file to download"
        )
    DIST.mkdir(exist_ok=True)
    BUILD.mkdir(parents=True, exist_ok=True)
    report("1 of 4: building the wheel")
    wheel = make_wheel()
    check_glibc(wheel)
    version = wheel.name.split("-")[1]
    tree = BUILD / "tree"
    report("2 of 4: downloading Python")
    python = python_from(micromamba)
    report("3 of 4: installing the dependencies")
    make_tree(tree, python, wheel)
    report("4 of 4: compressing")
    program = make_file(tree, DIST / "rpk", version)
    packages = (
        [make_package(program, version)] if shutil.which("dpkg-deb") else []
    )  # only Debian and Ubuntu have dpkg-deb
    for path in (program, *packages, wheel):
        sys.stdout.write(f"{path.relative_to(ROOT)}  {path.stat().st_size / 1e6:.1f} MB\n")


def report(progress: str) -> None:
    """Print a progress line on stderr."""
    sys.stderr.write(f"{progress}\n")


def make_wheel() -> Path:
    """Build the wheel, with the hot-path modules compiled. setup.py reuses those of the checkout if it can."""
    for old in DIST.glob("rpk-*.whl"):
        old.unlink()
    command = [sys.executable, "-m", "pip", "wheel", "--verbose", "--no-deps", "--wheel-dir", DIST, ROOT]
    log = []
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **LOCKED
    ) as pip:
        for line in pip.stdout:
            log.append(line)
            if re.search(r"Cythonizing |building '.*' extension", line):
                report(line.rstrip())
    if pip.returncode:
        sys.exit(f"{''.join(log[-50:])}error: pip wheel failed with {pip.returncode}")
    return next(DIST.glob("rpk-*.whl"))


def check_glibc(wheel: Path) -> None:
    """Warn if this machine's compiler made the modules depend on a newer glibc than the rest of the executable does."""
    with zipfile.ZipFile(wheel) as archive:
        modules = b"".join(archive.read(name) for name in archive.namelist() if name.endswith(".so"))
    needed = max(((2, int(minor)) for minor in re.findall(rb"\0GLIBC_2\.(\d+)", modules)), default=GLIBC)
    if needed > GLIBC:
        report(
            f"warning: the broker needs glibc 2.{needed[1]}; for older hosts, build on an older distribution"
        )


def python_from(micromamba: str) -> Path:
    """Install conda-forge's latest build of this Python version, and return its prefix."""
    prefix = BUILD / PYTHON
    shutil.rmtree(prefix, ignore_errors=True)
    run(
        micromamba, "create", "--yes", "--quiet", "--prefix", prefix, "--override-channels", "--channel", "conda-forge",
        PYTHON.replace("python", "python="), env={**os.environ, "MAMBA_ROOT_PREFIX": str(BUILD / "mamba")},
    )  # fmt: skip
    return prefix


def make_tree(tree: Path, python: Path, wheel: Path) -> None:
    """Assemble the tree that the executable unpacks: `bin/python`, its libraries, rpk and its dependencies."""
    shutil.rmtree(tree, ignore_errors=True)
    library = tree / "lib" / PYTHON
    shutil.copytree(
        python / "lib" / PYTHON,
        library,
        ignore=shutil.ignore_patterns("__pycache__", "site-packages", *UNUSED_PACKAGES),
    )
    for pattern in UNUSED_MODULES:
        for path in (library / "lib-dynload").glob(f"{pattern}.cpython-*"):
            path.unlink()
    (tree / "bin").mkdir()
    shutil.copy2((python / "bin" / PYTHON).resolve(), tree / "bin" / "python")
    for name in LIBRARIES:
        shutil.copy2((python / "lib" / name).resolve(), tree / "lib" / name)
    relocate_openssl(tree / "lib" / "libcrypto.so.3", python)
    copy_licenses(python, tree / "share" / "licenses")
    disable_user_site(library / "site.py")
    packages = library / "site-packages"
    floors = ("linux", "manylinux2014", "manylinux_2_17", "manylinux_2_28")
    run(
        sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--only-binary", ":all:", "--target", packages,
        *(f"--platform={floor}_{platform.machine()}" for floor in floors), f"{wheel}[{','.join(('tiered', *sys.argv[1:]))}]",
        **LOCKED,
    )  # fmt: skip
    shutil.rmtree(packages / "bin", ignore_errors=True)
    if strip := shutil.which("strip"):
        shared = [path for path in tree.rglob("*.so*") if re.search(r"\.so(\.\d+)*$", path.name)]
        run(strip, "--strip-unneeded", tree / "bin" / "python", *shared)
    # Unchecked bytecode is never compared with source timestamps, so it is never rewritten on the server.
    run(tree / "bin" / "python", "-I", "-m", "compileall", "-q", "-j", "2", "--invalidation-mode", "unchecked-hash", library)  # fmt: skip


def relocate_openssl(library: Path, prefix: Path) -> None:
    """Replace the build directory in libcrypto's default paths with OPENSSL_PREFIX.

    On a server, another user may own that directory, and an openssl.cnf in it could load code into rpk. Setting
    OPENSSL_CONF would not reach the workers, which start with their own environment.
    """
    old, new = os.fsencode(prefix), OPENSSL_PREFIX.encode()
    data, count = re.subn(
        re.escape(old) + rb"[^\0]*",
        lambda text: text[0].replace(old, new).ljust(len(text[0]), b"\0"),
        library.read_bytes(),
    )
    if not count:
        sys.exit(f"error: {library} does not name {prefix}, so its configuration directory is unknown")
    library.write_bytes(data)


def copy_licenses(python: Path, target: Path) -> None:
    """Copy the licenses of the conda packages that contribute files to the tree."""
    bundled = {f"bin/{PYTHON}", *(f"lib/{name}" for name in LIBRARIES)}
    for record in (python / "conda-meta").glob("*.json"):
        package = json.loads(record.read_text())
        if bundled.isdisjoint(package["files"]):
            continue
        directory = target / package["name"]
        texts = Path(package["extracted_package_dir"], "info", "licenses")
        if texts.is_dir():
            shutil.copytree(texts, directory)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "PACKAGE").write_text(f"{package['name']} {package['version']}: {package['license']}\n")


def disable_user_site(site: Path) -> None:
    """Patch site.py to ignore user site-packages, which belong to another Python of the same version."""
    text, count = re.subn(
        r"^ENABLE_USER_SITE = None$", "ENABLE_USER_SITE = False", site.read_text(), flags=re.M
    )
    if count != 1:
        sys.exit(f"error: {site} is not as expected")
    site.write_text(text)


def make_file(tree: Path, program: Path, version: str) -> Path:
    """Write the executable: the shell stub followed by the compressed tree. The output is reproducible."""
    archive = subprocess.run(
        ["tar", "--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0", "--directory", tree, "."],
        check=True, stdout=subprocess.PIPE,
    ).stdout  # fmt: skip
    packed = gzip.compress(archive, 6, mtime=0)  # level 9 takes several times as long, to save 1 %
    stub = (ROOT / "tools" / "one_file.sh").read_text()
    values = {
        "VERSION": f"{version}-{hashlib.sha256(packed).hexdigest()[:10]}",
        "MACHINE": platform.machine(),
        "LINE": str(stub.count("\n") + 1),
        "ROOM": str(len(archive) // 1_000_000 + 20),
    }
    for name, value in values.items():
        stub = stub.replace(f"@{name}@", value)
    width = 12
    size = len(stub) - len("@SIZE@") + width + len(packed)
    program.unlink(missing_ok=True)
    program.write_bytes(stub.replace("@SIZE@", f"{size:0{width}}").encode() + packed)
    program.chmod(0o755)
    return program


CONTROL = """\
Package: rpk
Version: {version}
Architecture: {architecture}
Maintainer: The rpk authors <rpk@localhost>
Depends: util-linux, tar, gzip
Section: net
Priority: optional
Description: message broker with the Kafka API, and the tool to run it
 One file with its own Python. `rpk redpanda service install` runs the broker as a service.
"""
POSTINST = """\
#!/bin/sh
set -e
# Unpacked for every user, once.
/usr/bin/rpk --version >/dev/null
"""
POSTRM = """\
#!/bin/sh
set -e
[ "$1" != purge ] || rm -rf /opt/rpk
"""


def make_package(program: Path, version: str) -> Path:
    """Build a Debian package with the executable, the manual pages and the license."""
    architecture = DEBIAN.get(platform.machine(), platform.machine())
    top = BUILD / "deb"
    shutil.rmtree(top, ignore_errors=True)
    for directory in ("DEBIAN", "usr/bin", "usr/share/man", "usr/share/doc/rpk"):
        (top / directory).mkdir(parents=True)
    shutil.copy2(program, top / "usr" / "bin" / "rpk")
    shutil.copy2(ROOT / "LICENSE", top / "usr/share/doc/rpk/copyright")
    shutil.copy2(ROOT / "NOTICE", top / "usr/share/doc/rpk/NOTICE")
    for page in sorted((ROOT / "man").glob("*.[1-8]")):
        section = top / "usr" / "share" / "man" / f"man{page.suffix[1:]}"
        section.mkdir(exist_ok=True)
        (section / f"{page.name}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
    (top / "DEBIAN" / "control").write_text(CONTROL.format(version=version, architecture=architecture))
    for name, text in (("postinst", POSTINST), ("postrm", POSTRM)):
        (top / "DEBIAN" / name).write_text(text)
        (top / "DEBIAN" / name).chmod(0o755)
    for old in DIST.glob(f"rpk_*_{architecture}.deb"):
        old.unlink()
    package = DIST / f"rpk_{version}_{architecture}.deb"
    run("dpkg-deb", "--build", "--root-owner-group", "-Zgzip", "-z1", top, package, stdout=subprocess.DEVNULL)
    return package


def run(*words: object, **options: object) -> None:
    """Run a program, and abort the build if it fails."""
    done = subprocess.run([str(word) for word in words], check=False, stdin=subprocess.DEVNULL, **options)
    if done.returncode:
        sys.exit(f"error: {Path(str(words[0])).name} {words[1]} failed with {done.returncode}")


if __name__ == "__main__":
    main()
