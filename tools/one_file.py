"""`make dist`: build rpk and the broker for servers, in `dist/`.

  rpk                     a single executable that includes Python: a shell stub (`one_file.sh`) followed by an archive
  rpk_VERSION_ARCH.deb    that executable as a Debian package
  rpk-VERSION-….whl       a wheel, for hosts that have Python

Python and its shared libraries come from conda-forge, whose builds are relocatable and run on glibc 2.28 and
later. Every build resolves them again, so it has the newest OpenSSL. Downloads are cached in `build/dist`.

The `tiered` extra is always included. `make dist EXTRAS=query,iceberg` adds other extras of pyproject.toml.
"""

import argparse
import gzip
import hashlib
import io
import json
import mmap
import os
import platform
import re
import shutil
import struct
import subprocess
import sys
import tomllib
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from zlib_ng import gzip_ng_threaded

from tools import dist_record, install
from tools.conda_forge import GLIBC, create_environment

ROOT = Path(__file__).resolve().parent.parent
BUILD, DIST = (ROOT / "build" / "dist").resolve(), ROOT / "dist"
CONDA_CACHE = BUILD / "conda"
PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
CONDA_PYTHON = BUILD / PYTHON
SITE_PACKAGES = Path("lib", PYTHON, "site-packages")
TIME_ZONES = Path("share", "zoneinfo")
HOST_TIME_ZONES = "/usr/share/zoneinfo:/usr/lib/zoneinfo:/usr/share/lib/zoneinfo:/etc/zoneinfo"
"""CPython's default search path."""
UNUSED_MODULES = (
    "_crypt", "_curses", "_curses_panel", "_dbm", "_gdbm", "_test*", "_tkinter", "_xxtestfuzz", "_xxsubinterpreters", "nis", "readline", "xxlimited*",
)  # fmt: skip
UNUSED_PACKAGES = (
    "config-*", "distutils", "ensurepip", "idlelib", "lib2to3", "pydoc_data", "test", "tkinter", "turtledemo", "venv",
)  # fmt: skip
OPENSSL_PREFIX = "/etc/rpk"
"""The bundled OpenSSL looks for its configuration, certificates and providers below this, which only root can create."""
MODES = "u=rwX,go=rX,a-st"
"""755 for directories and programs, and 644 for other files, whatever the umask of the clone and of the build.

Root's tar and dpkg keep the modes of an archive, and the broker's user must be able to read what they unpack.
"""
DEBIAN = {"x86_64": "amd64", "aarch64": "arm64"}


def main() -> None:
    """Build the wheel, the executable and the Debian package."""
    os.chdir(ROOT)  # the installers find the lock file by a relative path
    parser = argparse.ArgumentParser()
    parser.add_argument("--executable-only", action="store_true")
    parser.add_argument("extras", nargs="*")
    arguments = parser.parse_args()
    extras = ",".join(arguments.extras).replace(",", " ").split()
    requirements, inputs = requirements_of(["tiered", *extras]), dist_record.inputs()
    DIST.mkdir(exist_ok=True)
    tree = BUILD / "tree"
    shutil.rmtree(tree, ignore_errors=True)
    (tree / SITE_PACKAGES).mkdir(parents=True)
    report("1 of 3: building the wheel, and downloading Python and the dependencies")
    with ThreadPoolExecutor() as pool:
        python = pool.submit(add_python, tree)
        dependencies = pool.submit(add_packages, tree, *requirements)
        wheel = make_wheel(BUILD if arguments.executable_only else DIST)
        check_glibc(wheel)
        dependencies.result()
        add_packages(tree, "--no-deps", str(wheel))
        strip(shared_libraries(tree / SITE_PACKAGES))
        python.result()
    libraries = add_libraries(tree, CONDA_PYTHON)
    copy_licenses(CONDA_PYTHON, libraries, tree / "share" / "licenses")
    for library in tree.glob("lib/libcrypto.so*"):
        relocate_openssl(library, CONDA_PYTHON)
    strip([tree / "lib" / name for name in libraries])
    report("2 of 3: compiling bytecode")
    compile_bytecode(tree)
    report("3 of 3: compressing")
    version = wheel.name.split("-")[1]
    program = make_file(tree, DIST / "rpk", version)
    dist_record.save(inputs, extras, compiled=bool(shared_libraries(tree / SITE_PACKAGES / "engine")))
    if arguments.executable_only:
        return
    # Only Debian and Ubuntu have dpkg-deb.
    packages = [make_package(program, version)] if shutil.which("dpkg-deb") else []
    for path in (program, *packages, wheel):
        sys.stdout.write(f"{path.relative_to(ROOT)}  {path.stat().st_size / 1e6:.1f} MB\n")


def report(progress: str) -> None:
    """Print a progress line on stderr."""
    sys.stderr.write(f"{progress}\n")


def requirements_of(extras: list[str]) -> list[str]:
    """Return the requirements of rpk with `extras`, from pyproject.toml so that downloads need not wait for the wheel."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    optional = project["optional-dependencies"]
    if unknown := [extra for extra in extras if extra.lower() not in optional]:
        sys.exit(f"error: rpk has no extra {unknown[0]}\nhint: choose EXTRAS from {', '.join(optional)}")
    return [*project["dependencies"], *(line for extra in extras for line in optional[extra.lower()])]


def make_wheel(directory: Path) -> Path:
    """Build the wheel, with the hot-path modules compiled. setup.py reuses those of the checkout if it can."""
    for old in directory.glob("rpk-*.whl"):
        old.unlink()
    # The dependency group `dist` has the locked build requirements, which saves creating an isolated environment.
    hook = "import sys, setuptools.build_meta as backend; backend.build_wheel(sys.argv[1])"
    command = [sys.executable, "-u", "-c", hook, directory]
    variables = os.environ | {"RPK_MUST_COMPILE": "1"}
    log = []
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=ROOT, env=variables
    ) as build:
        for line in build.stdout:
            log.append(line)
            if re.search(r"Cythonizing |building '.*' extension", line):
                report(line.rstrip())
    if build.returncode:
        sys.exit(f"{''.join(log[-50:])}error: building the wheel failed with {build.returncode}")
    return next(directory.glob("rpk-*.whl"))


def check_glibc(wheel: Path) -> None:
    """Warn if this machine's compiler made the modules depend on a newer glibc than the rest of the executable does."""
    with zipfile.ZipFile(wheel) as archive:
        modules = b"".join(archive.read(name) for name in archive.namelist() if name.endswith(".so"))
    needed = max(((2, int(minor)) for minor in re.findall(rb"\0GLIBC_2\.(\d+)", modules)), default=GLIBC)
    if needed > GLIBC:
        report(
            f"warning: the broker needs glibc 2.{needed[1]}; for older hosts, build on an older distribution"
        )


def add_python(tree: Path) -> None:
    """Install conda-forge's latest build of this Python version in CONDA_PYTHON, and add it to the tree."""
    python = create_environment(CONDA_PYTHON, f"python {PYTHON.removeprefix('python')}.*", CONDA_CACHE)
    library = tree / "lib" / PYTHON
    shutil.copytree(
        python / "lib" / PYTHON,
        library,
        ignore=shutil.ignore_patterns("__pycache__", "site-packages", *UNUSED_PACKAGES),
        dirs_exist_ok=True,
    )
    for pattern in UNUSED_MODULES:
        for path in (library / "lib-dynload").glob(f"{pattern}.cpython-*"):
            path.unlink()
    (tree / "bin").mkdir()
    shutil.copy2((python / "bin" / PYTHON).resolve(), tree / "bin" / "python")
    add_time_zones(tree, python)
    disable_user_site(library / "site.py")
    strip([tree / "bin" / "python", *shared_libraries(library / "lib-dynload")])


def add_time_zones(tree: Path, python: Path) -> None:
    """Make the tree's Python use the host's time zones, which get updates, or else a copy of conda-forge's."""
    shutil.copytree(python / TIME_ZONES, tree / TIME_ZONES, ignore=shutil.ignore_patterns("build"))
    # The recorded path is in the build directory. PYTHONTZPATH would not reach the workers.
    for path in (tree / "lib" / PYTHON).glob("_sysconfigdata_*.py"):
        with path.open("a") as file:
            file.write(
                f'\nimport sys\nbuild_time_vars["TZPATH"] = f"{HOST_TIME_ZONES}:{{sys.base_prefix}}/{TIME_ZONES}"\n'
            )


def add_libraries(tree: Path, python: Path) -> list[str]:
    """Add the libraries of the environment `python` that the tree loads, directly or not, and return their names."""
    added, pending = [], [tree / "bin" / "python", *shared_libraries(tree)]
    while pending:
        for name in needed_libraries(pending.pop()):
            source, target = python / "lib" / name, tree / "lib" / name
            if source.exists() and not target.exists():
                shutil.copy2(source, target)
                added.append(name)
                pending.append(target)
    return added


def needed_libraries(binary: Path) -> list[str]:
    """Return the DT_NEEDED entries of a 64-bit little-endian ELF file; see elf(5). A build host may lack readelf."""
    dynamic_section, needed_tag = 6, 1
    with binary.open("rb") as file:
        if file.read(4) != b"\x7fELF":  # a linker script, for example
            return []
    with binary.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
        magic, table, entry_bytes, count = struct.unpack_from("<6s34xQ10xHH", data)
        if magic != b"\x7fELF\2\1":
            sys.exit(f"error: {binary} is not a 64-bit little-endian ELF file, so its libraries are unknown")
        sections = [struct.unpack_from("<4xI16xQQI", data, table + at * entry_bytes) for at in range(count)]
        starts = [
            sections[strings][1] + value
            for kind, offset, size, strings in sections
            if kind == dynamic_section
            for tag, value in struct.iter_unpack("<qQ", data[offset : offset + size])
            if tag == needed_tag
        ]
        return [data[start : data.find(b"\0", start)].decode() for start in starts]


def add_packages(tree: Path, *arguments: str) -> None:
    """Install locked wheels that run on GLIBC into the tree. pip takes over where uv cannot, as in tools/install.py."""
    target, machine = tree / SITE_PACKAGES, platform.machine()
    common = ("install", "--quiet", "--no-compile", "--only-binary", ":all:", "--target", target, *arguments)
    pip, uv = install.pip_command(), install.find_uv()
    variables = install.uv_variables(subprocess.check_output([*pip, "config", "list"], text=True))
    manylinux = f"manylinux_{GLIBC[0]}_{GLIBC[1]}"
    # With hard links, strip would change the files in uv's cache.
    options = ("--link-mode=copy", f"--python={sys.executable}", f"--python-platform={machine}-{manylinux}")
    if not (uv and variables is not None and install.run(uv, "pip", *common, *options, **variables)):
        floors = ("linux", "manylinux2014", "manylinux_2_17", manylinux)
        if not install.run(
            *pip, *common, "--upgrade", *(f"--platform={floor}_{machine}" for floor in floors)
        ):
            sys.exit(f"error: pip could not install the packages into {target}")
    shutil.rmtree(target / "bin", ignore_errors=True)
    for path in (target / ".lock", *target.glob("*.dist-info/uv_*.json")):
        path.unlink(missing_ok=True)


def shared_libraries(directory: Path) -> list[Path]:
    """Return the shared libraries and extension modules below `directory`."""
    return [path for path in directory.rglob("*.so*") if re.search(r"\.so(\.\d+)*$", path.name)]


def strip(binaries: list[Path]) -> None:
    """Remove unneeded symbols from `binaries`, if strip is installed."""
    if binaries and (program := shutil.which("strip")):
        run(program, "--strip-unneeded", *binaries)


def compile_bytecode(tree: Path) -> None:
    """Compile every module of the tree with the tree's own Python, on all cores."""
    library = tree / "lib" / PYTHON
    # Unchecked bytecode is never compared with source timestamps, so it is never rewritten on the server.
    # Without -B, the modules that compileall imports would get timestamp-based bytecode, which it then keeps.
    run(tree / "bin" / "python", "-I", "-B", "-m", "compileall", "-q", "-j", "0", "--invalidation-mode", "unchecked-hash", library)  # fmt: skip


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


def copy_licenses(python: Path, libraries: list[str], target: Path) -> None:
    """Copy the licenses of the conda packages that contribute files to the tree."""
    bundled = {f"bin/{PYTHON}", f"{TIME_ZONES}/UTC", *(f"lib/{name}" for name in libraries)}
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


def compress(data: bytes) -> bytes:
    """Compress `data` in the gzip format, on all cores."""
    packed = io.BytesIO()
    # Level 6 takes a third longer, to save 3 %.
    with gzip_ng_threaded.open(packed, "wb", compresslevel=3, threads=-1) as file:
        shutil.copyfileobj(io.BytesIO(data), file)
    return packed.getvalue()


def make_file(tree: Path, program: Path, version: str) -> Path:
    """Write the executable: the shell stub followed by the compressed tree. The output is reproducible."""
    archive = subprocess.run(
        ["tar", "--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0",
         f"--mode={MODES}", "--directory", tree, "."],
        check=True, stdout=subprocess.PIPE,
    ).stdout  # fmt: skip
    packed = compress(archive)
    stub = (ROOT / "tools" / "one_file.sh").read_text()
    values = {
        "VERSION": f"{version}-{hashlib.sha256(packed).hexdigest()[:10]}",
        "MACHINE": platform.machine(),
        "GLIBC": f"{GLIBC[0]}.{GLIBC[1]}",
        "LINE": str(stub.count("\n") + 1),
        "ROOM": str(len(archive) // 1_000_000 + 20),
    }
    for name, value in values.items():
        stub = stub.replace(f"@{name}@", value)
    width = 12
    size = len(stub) - len("@SIZE@") + width + len(packed)
    unfinished = program.with_suffix(".new")
    unfinished.write_bytes(stub.replace("@SIZE@", f"{size:0{width}}").encode() + packed)
    unfinished.chmod(0o755)
    return unfinished.replace(program)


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
    run("chmod", "-R", MODES, top)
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
