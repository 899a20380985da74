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
