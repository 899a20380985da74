"""The self-extracting stub of `make dist` unpacks its payload once, despite concurrency and failures.

The payload here is a small tree with a fake Python. `tests/servers` tests the real file on hosts without
Python.
"""

import gzip
import io
import os
import platform
import runpy
import shutil
import signal
import subprocess
import sys
import tarfile
import time
from pathlib import Path

import pytest

from tools import one_file
from tools.one_file import (
    add_libraries,
    add_time_zones,
    compress,
    make_file,
    make_package,
    needed_libraries,
    relocate_openssl,
    requirements_of,
)

PYTHON = """\
#!/bin/sh
echo "$@"
echo "$RPK_FILE"
"""
MEGABYTE = 1 << 20
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    """The self-extracting file, with 8 MB of incompressible data so that unpacking takes measurable time."""
    directory = tmp_path_factory.mktemp("dist")
    tree = directory / "tree"
    (tree / "bin").mkdir(parents=True)
    (tree / "bin" / "python").write_text(PYTHON)
    (tree / "bin" / "python").chmod(0o755)
    (tree / "lib").write_bytes(os.urandom(8 * MEGABYTE))
    return make_file(tree, directory / "rpk", "0.2.7")


@pytest.fixture
def home(tmp_path):
    """The unpack directory."""
    return tmp_path / "a place"


def start(program, home, *words, **more):
    return subprocess.Popen(
        [program, *words],
        env={"PATH": os.defpath, "RPK_UNPACK_DIR": str(home)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        **more,
    )


def run(program, home, *words):
    """Run the program and return (exit status, stdout, stderr)."""
    process = start(program, home, *words)
    out, error = process.communicate(timeout=60)
    return process.returncode, out, error


def left(home):
    """Return the names of the version directories and unfinished extractions."""
    return [path.name for path in home.iterdir() if path.name != ".lock"]


@pytest.mark.integration
def test_arguments_are_passed_to_the_program(program, home):
    for _ in range(2):
        assert run(program, home, "topic", "a b", "") == (
            0,
            f"-I -m rpk.cli.main topic a b \n{program}\n",
            "",
        )
    assert len(left(home)) == 1


@pytest.mark.integration
def test_concurrent_first_starts_unpack_once(program, home):
    both = [start(program, home, "x") for _ in range(2)]
    assert [process.communicate(timeout=60)[1] for process in both] == ["", ""]
    assert [process.returncode for process in both] == [0, 0]
    assert len(left(home)) == 1


@pytest.mark.integration
def test_start_recovers_from_a_kill_during_unpacking(program, home):
    process = start(program, home, start_new_session=True)
    deadline = time.monotonic() + 30
    while not list(home.glob(".new.*/lib")):
        assert time.monotonic() < deadline
        time.sleep(0.001)
    os.killpg(process.pid, signal.SIGKILL)
    process.communicate()
    assert [name[:5] for name in left(home)] == [".new."]
    assert run(program, home)[0] == 0
    assert [name[:5] for name in left(home)] == ["0.2.7"]


@pytest.mark.integration
@pytest.mark.parametrize("missing", ["flock", "tar", "gzip"])
def test_each_missing_program_is_named(program, home, tmp_path, missing):
    for name in {"flock", "tar", "gzip", "readlink", "mkdir", "chmod", "rm"} - {missing}:
        (tmp_path / name).symlink_to(shutil.which(name))
    variables = {"PATH": str(tmp_path), "RPK_UNPACK_DIR": str(home)}
    done = subprocess.run([program], env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr.startswith(f"error: rpk cannot be unpacked: {missing} is not installed\n")


@pytest.mark.integration
@pytest.mark.parametrize("damage", ["cut", "changed"])
def test_truncated_or_corrupt_file_is_rejected(program, home, tmp_path, damage):
    data = bytearray(program.read_bytes())
    if damage == "cut":
        del data[-1:]
    else:
        data[-4 * MEGABYTE] ^= 1
    bad = tmp_path / "bad"
    bad.write_bytes(data)
    bad.chmod(0o755)
    status, out, error = run(bad, home)
    assert (status, out) == (1, "")
    assert error.startswith(f"error: rpk cannot be unpacked: {bad} is ")
    assert "\nhint: copy the file again" in error
    assert left(home) == []


@pytest.mark.integration
@pytest.mark.parametrize(
    ("replaced", "script", "error"),
    [
        (
            "getconf",
            "exit 1",
            "rpk needs glibc 2.28 or later, and this host has another C library, such as musl",
        ),
        ("uname", "echo s390x", f"this rpk is built for {platform.machine()}, and this host is s390x"),
    ],
)
def test_a_host_that_cannot_run_the_python_is_told_why(program, home, tmp_path, replaced, script, error):
    for name, text in (("tree/bin/python", "#!/no/such/loader\n"), (replaced, f"#!/bin/sh\n{script}\n")):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    foreign = make_file(tmp_path / "tree", tmp_path / "rpk", "0.2.7")
    variables = {"PATH": f"{tmp_path}:{os.defpath}", "RPK_UNPACK_DIR": str(home)}
    done = subprocess.run([foreign], env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr.startswith(f"error: {error}\nhint: ")
    assert left(home) == []
    # An emulator or a compatibility layer may run it after all.
    assert subprocess.run([program], env=variables, capture_output=True, check=False).returncode == 0


def mounted(program, options, script):
    """Run a script with a file system of its own at /mnt, in a mount namespace."""
    done = subprocess.run(
        ["unshare", "-m", "sh", "-c", f"mount -t tmpfs -o {options} none /mnt && {script}"],
        env={"PATH": os.defpath, "RPK": str(program), "HOME": "/mnt"},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    if "unshare:" in done.stderr or "mount:" in done.stderr:
        pytest.skip(f"no private mounts here: {done.stderr.strip()}")
    return done


@pytest.mark.integration
@needs_root
def test_full_disk_is_reported_and_cleaned_up(program):
    done = mounted(program, "size=5m", "RPK_UNPACK_DIR=/mnt $RPK; echo $?; ls -A /mnt")
    assert done.stdout == "1\n.lock\n"
    assert done.stderr.startswith("error: rpk cannot be unpacked: /mnt is full\nhint: free ")
    assert done.stderr.count("\n") == 2


@pytest.mark.integration
@needs_root
def test_unusable_unpack_directories_are_skipped(program):
    """The first candidate is mounted noexec, and the last is owned by another user."""
    script = """
mount -t tmpfs none /opt; mount -t tmpfs none /var/tmp
mkdir -p /opt/rpk && mount -t tmpfs -o noexec none /opt/rpk
$RPK >/dev/null; echo $?; ls -A /opt/rpk; ls -d /mnt/.local/share/rpk/*/.done | wc -l
rm -rf /mnt/.local; : >/mnt/.local
mkdir /var/tmp/rpk-0; chown 1 /var/tmp/rpk-0
$RPK; echo $?; ls -A /var/tmp/rpk-0
"""
    done = mounted(program, "mode=755", script)
    assert done.stdout == "0\n1\n1\n", done.stderr
    assert done.stderr == (
        "error: rpk cannot be unpacked: no directory for it can be written and run from\nhint: name one in RPK_UNPACK_DIR\n"
    )


@pytest.mark.integration
def test_old_versions_are_deleted_unless_in_use(program, home):
    sleep = Path("/bin/sleep").read_bytes()
    for name in ("used", "unused", "new"):
        (home / name / "bin").mkdir(parents=True)
        (home / name / "bin" / "python").write_bytes(sleep)
        (home / name / "bin" / "python").chmod(0o755)
        (home / name / ".done").touch()
        if name != "new":
            os.utime(home / name / ".done", (0, 0))
    runs = subprocess.Popen([home / "used" / "bin" / "python", "60"])
    try:
        assert run(program, home)[0] == 0
    finally:
        runs.kill()
        runs.wait()
    assert {"used", "new"} < set(left(home))
    assert "unused" not in left(home)


@pytest.fixture(params=[0o002, 0o027, 0o077], ids=oct)
def private_build(request, tmp_path, monkeypatch):
    """An executable that was cloned and built under an unusual umask, which lasts for the test."""
    before = os.umask(request.param)
    request.addfinalizer(lambda: os.umask(before))
    tmp_path.chmod(0o2700)  # new directories inherit setgid, as in a group's shared directory
    for name in ("tools/one_file.sh", "man/rpk.1", "LICENSE", "NOTICE"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        shutil.copyfile(one_file.ROOT / name, tmp_path / name)
    for name in ("ROOT", "BUILD", "DIST"):
        monkeypatch.setattr(one_file, name, tmp_path)
    tree = tmp_path / "tree"
    (tree / "bin").mkdir(parents=True)
    (tree / "bin" / "python").touch(0o777)
    (tree / "bin" / "python").write_text(PYTHON)
    (tree / "lib").touch()
    return make_file(tree, tmp_path / "rpk", "0.2.7")


@pytest.mark.integration
def test_unpacked_modes_do_not_depend_on_the_umask(private_build, tmp_path_factory):
    home = tmp_path_factory.mktemp("opt") / "rpk"
    assert run(private_build, home)[0] == 0
    (tree,) = home.glob("0.2.7-*")
    modes = {path.name: path.stat().st_mode & 0o7777 for path in (home, tree, *tree.rglob("*"))}
    assert modes == {
        "rpk": 0o755, tree.name: 0o755, "bin": 0o755, "python": 0o755, "lib": 0o644, ".done": 0o644,
    }  # fmt: skip


@pytest.mark.integration
@pytest.mark.skipif(not shutil.which("dpkg-deb"), reason="dpkg-deb is not installed")
def test_modes_in_the_debian_package_do_not_depend_on_the_umask(private_build):
    package = make_package(private_build, "0.2.7")
    files = {}
    for part in ("--ctrl-tarfile", "--fsys-tarfile"):
        with tarfile.open(
            fileobj=io.BytesIO(subprocess.check_output(["dpkg-deb", part, package]))
        ) as archive:
            assert {member.mode for member in archive if member.isdir()} == {0o755}
            files |= {Path(member.name).name: member.mode for member in archive if member.isfile()}
    assert files == {
        **dict.fromkeys(("rpk", "postinst", "postrm"), 0o755),
        **dict.fromkeys(("control", "copyright", "NOTICE", "rpk.1.gz"), 0o644),
    }


def test_openssl_paths_leave_the_build_directory_and_keep_their_offsets(tmp_path):
    library, prefix = tmp_path / "libcrypto.so.3", Path("/home/me/build")
    library.write_bytes(b'\0/home/me/build/ssl\0DIR: "/home/me/build/lib"\0next')
    relocate_openssl(library, prefix)
    padding = bytes(7)
    assert library.read_bytes() == b"\0/etc/rpk/ssl" + padding + b'DIR: "/etc/rpk/lib"' + padding + b"next"
    with pytest.raises(SystemExit, match="configuration directory is unknown"):
        relocate_openssl(library, prefix)


@pytest.mark.integration
@pytest.mark.skipif(not shutil.which("cc"), reason="there is no C compiler")
def test_the_libraries_that_the_tree_loads_are_added_with_their_own(tmp_path):
    python, tree = tmp_path / "python", tmp_path / "tree"

    def link(path, *needed):
        path.parent.mkdir(parents=True, exist_ok=True)
        options = ("-shared", "-nostdlib", f"-Wl,--no-as-needed,-soname,{path.name}")
        subprocess.run(["cc", *options, "-o", path, *needed, "-x", "c", os.devnull], check=True)
        return path

    link(python / "lib/libunused.so.1")
    direct = link(python / "lib/libdirect.so.1", link(python / "lib/libindirect.so.2"))
    link(tree / "bin/python", link(python / "lib/libcore.so.3"))
    module = link(tree / "lib/modules/a.so", direct, link(tmp_path / "libhost.so.6"))
    assert needed_libraries(module) == ["libdirect.so.1", "libhost.so.6"]
    (script := module.with_name("libscript.so")).write_text("INPUT(-lm)\n")
    assert needed_libraries(script) == []
    added = ["libcore.so.3", "libdirect.so.1", "libindirect.so.2"]
    assert sorted(add_libraries(tree, python)) == added
    assert sorted(path.name for path in (tree / "lib").glob("lib*")) == added


def test_time_zones_come_from_the_host_and_then_from_the_unpacked_tree(tmp_path, monkeypatch):
    settings = tmp_path / "tree/lib" / one_file.PYTHON / "_sysconfigdata_linux.py"
    for path in (settings, tmp_path / "python/share/zoneinfo/UTC"):
        path.parent.mkdir(parents=True)
        path.write_text("build_time_vars = {'TZPATH': '/home/me/build/share/zoneinfo'}")
    add_time_zones(tmp_path / "tree", tmp_path / "python")
    monkeypatch.setattr(sys, "base_prefix", "/opt/rpk/1")
    places = runpy.run_path(str(settings))["build_time_vars"]["TZPATH"].split(":")
    assert (places[0], places[-1]) == ("/usr/share/zoneinfo", "/opt/rpk/1/share/zoneinfo")
    assert (tmp_path / "tree/share/zoneinfo/UTC").exists()


def test_compression_does_not_depend_on_the_time(monkeypatch):
    data = os.urandom(1024) * 3000
    packed = compress(data)
    assert gzip.decompress(packed) == data
    monkeypatch.setattr("time.time", lambda: 12345)
    assert compress(data) == packed


def test_extras_add_their_requirements_and_unknown_ones_are_rejected():
    (added,) = set(requirements_of(["tiered"])) - set(requirements_of([]))
    assert added.startswith("obstore")
    with pytest.raises(SystemExit, match="no extra qeury"):
        requirements_of(["qeury"])
