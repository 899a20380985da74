"""The copy of a pip installation that the broker's service runs."""

import os
import shutil
import subprocess
import sys

import pytest

from rpk.system import installation
from tests.support.fakes.unreadable import make_unreadable

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("umask", [0o002, 0o077], ids=oct)
def test_modes_do_not_depend_on_the_umask(umask, tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "_SOURCE", tmp_path / "clone")
    monkeypatch.setattr(installation, "_is_system_path", lambda _: True)
    monkeypatch.setattr(os, "sync", lambda: None)
    before = os.umask(umask)
    try:
        for name, mode in (("clone/engine/__init__.py", 0o666), ("site/library/program", 0o777)):
            (tmp_path / name).parent.mkdir(parents=True)
            (tmp_path / name).touch(mode)
        (tmp_path / "clone/engine/__init__.py").write_text("def build_mismatch(): ...\n")
        installation.copy(tmp_path / "opt" / "1.0", [str(tmp_path / "site")])
    finally:
        os.umask(before)
    paths = list(tmp_path.glob("opt/**"))
    assert {path.stat().st_mode & 0o7777 for path in paths if path.is_dir()} == {0o755}
    files = [path for path in (tmp_path / "opt").rglob("*") if path.is_file() and not path.is_symlink()]
    assert {path.name: path.stat().st_mode & 0o7777 for path in files} == {
        "__init__.py": 0o644, "program": 0o755, "pyvenv.cfg": 0o644, ".done": 0o644,
    }  # fmt: skip


def test_a_copy_whose_marker_is_unreadable_is_not_deleted(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "_SOURCE", tmp_path / "clone")
    monkeypatch.setattr(os, "umask", lambda _: 0)
    (tmp_path / "1.0" / "in-use").mkdir(parents=True)
    make_unreadable(monkeypatch, tmp_path / "1.0" / ".done")
    with pytest.raises(OSError, match=r"\.done"):
        installation.copy(tmp_path / "1.0", [])
    assert (tmp_path / "1.0" / "in-use").exists()


def test_a_python_in_the_clone_is_copied_with_its_openssl_files(tmp_path, monkeypatch):
    own, version = tmp_path / "clone" / ".rpk-python", f"python3.{sys.version_info.minor}"
    files = {
        own / "bin" / version: '#!/bin/sh\ncat "$OPENSSL_CONF" "$SSL_CERT_FILE"\n',
        own / "lib" / "libssl.so.3": "",
        own / "ssl" / "openssl.cnf": "configuration\n",
        own / "ssl" / "cert.pem": "certificates\n",
        tmp_path / "clone" / "engine" / "__init__.py": "def build_mismatch(): ...\n",
    }
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    monkeypatch.setattr(installation, "_SOURCE", tmp_path / "clone")
    monkeypatch.setattr(installation, "DIRECTORY", str(tmp_path / "opt"))
    monkeypatch.setattr(installation, "_is_system_path", lambda _: True)
    monkeypatch.setattr(sys, "base_prefix", str(own))
    monkeypatch.setattr(os, "sync", lambda: None)
    monkeypatch.setattr(os, "umask", lambda _: 0)
    installation.copy(tmp_path / "opt" / "1.0", [])
    shutil.rmtree(tmp_path / "clone")
    launcher = ["sh", "-c", installation.launcher("1.0")]
    assert subprocess.check_output(launcher, env={"PATH": os.defpath}) == b"configuration\ncertificates\n"
