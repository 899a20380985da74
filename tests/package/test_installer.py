"""tools/install.py: pip's configuration reaches uv, and pip takes over where uv cannot do the work."""

import subprocess
from types import SimpleNamespace

import pytest

from tools import install


def test_settings_are_translated_with_the_precedence_of_pip():
    listed = (
        ":env:.index-url='https://mirror.example/simple?a=b'\n"
        "download.no-index='1'\n"
        "global.find-links='\\n/a\\n/b'\n"
        "global.index-url='https://other.example'\n"
        "global.retries='3'\n"
    )
    expected = {"UV_DEFAULT_INDEX": "https://mirror.example/simple?a=b", "UV_FIND_LINKS": "/a,/b"}
    assert install.uv_variables(listed) == expected


@pytest.mark.parametrize(
    ("configuration", "working", "used"),
    [
        ("", {"uv", "pip"}, ["uv"]),
        ("", {"pip"}, ["uv", "pip"]),
        ("", set(), ["uv", "pip"]),
        ("global.user='true'", {"uv", "pip"}, ["uv"]),
        ("global.no-index='1'", {"uv", "pip"}, ["pip"]),
        (":env:.extra-index-url='https://mirror.example'", {"uv", "pip"}, ["pip"]),
    ],
)
def test_pip_takes_over_where_uv_cannot_install(monkeypatch, configuration, working, used):
    calls = []
    monkeypatch.setattr(
        subprocess, "run", lambda *_, **__: SimpleNamespace(returncode=0, stdout=configuration)
    )
    monkeypatch.setattr(install, "pip_command", lambda: ["pip"])
    monkeypatch.setattr(install, "find_uv", lambda: "uv")
    monkeypatch.setattr(install, "run", lambda program, *_, **__: calls.append(program) or program in working)
    assert install.main(["rich"]) == (0 if working else 1)
    assert calls == used


@pytest.mark.parametrize(
    ("libc", "is_installed", "named"),
    [
        (("", ""), False, "musl"),
        (("musl", "1.2.5"), False, "musl"),
        (("glibc", "2.26"), False, "glibc 2.26"),
        (("glibc", "2.28"), False, None),
        (("musl", "1.2.5"), True, None),
    ],
)
def test_a_failed_installation_names_an_unsupported_c_library(monkeypatch, capsys, libc, is_installed, named):
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: SimpleNamespace(returncode=1))
    monkeypatch.setattr(install, "pip_command", lambda: ["pip"])
    monkeypatch.setattr(install, "run", lambda *_, **__: is_installed)
    monkeypatch.setattr(install.sys, "platform", "linux")
    monkeypatch.setattr(install.platform, "libc_ver", lambda: libc)
    assert install.main(["rich"]) == (0 if is_installed else 1)
    error = capsys.readouterr().err.partition("\n")[0]
    assert error == (f"error: rpk needs glibc 2.28 or later, and this host has {named}" if named else "")
