"""Unwritable stdout, closed standard streams and non-UTF-8 arguments, tested in subprocesses."""

import os
import shlex
import subprocess
import sys

import pytest

from tests.support.fakes.kafka import FakeBroker

pytestmark = pytest.mark.integration

COMMANDS = [
    ("--version",),
    ("--help",),
    ("topic", "list"),
    ("topic", "list", "--format", "json"),
    ("explain",),
]


@pytest.fixture
def broker():
    with FakeBroker(topics=("orders",)) as broker:
        yield broker


@pytest.fixture
def shell(tmp_path, broker):
    """Return a function that runs a line in sh, with `rpk` defined as this checkout's CLI."""

    def run(line, **environment):
        return subprocess.run(
            ["/bin/sh", "-c", f'rpk() {{ {shlex.quote(sys.executable)} -m rpk.cli.main "$@"; }}; {line}'],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={
                "HOME": str(tmp_path),
                "PATH": os.environ["PATH"],
                "RPK_BROKERS": broker.address,
                **environment,
            },
            timeout=60,
            check=False,
        )

    return run


@pytest.mark.parametrize("argv", COMMANDS, ids=" ".join)
@pytest.mark.parametrize(
    ("redirection", "cause"), [(">&-", b"Bad file descriptor"), (">/dev/full", b"No space left on device")]
)
def test_unwritable_stdout_fails_the_command(shell, argv, redirection, cause):
    done = shell(f"rpk {' '.join(argv)} {redirection}")
    assert done.returncode == 1, done
    assert b"cannot write to stdout" in done.stderr
    assert cause in done.stderr
    assert b"Traceback" not in done.stderr
    assert b"Exception ignored" not in done.stderr


@pytest.mark.parametrize("argv", COMMANDS, ids=" ".join)
def test_commands_work_with_stdin_and_stderr_closed(shell, argv):
    plain = shell(f"rpk {' '.join(argv)}")
    assert plain.returncode == 0, plain
    done = shell(f"rpk {' '.join(argv)} <&- 2>&-")
    assert (done.returncode, done.stdout) == (0, plain.stdout)
    assert shell("rpk nosuch 2>&-").returncode == 2


def test_a_name_is_utf8_whatever_the_locale(shell):
    done = shell(
        "rpk topic describe 'w\N{LATIN SMALL LETTER O WITH DIAERESIS}rter'", LC_ALL="POSIX", PYTHONUTF8="0"
    )
    assert done.returncode == 5
    assert "topic w\N{LATIN SMALL LETTER O WITH DIAERESIS}rter does not exist".encode() in done.stderr


@pytest.mark.parametrize(
    "line",
    [
        r"rpk topic describe $(printf '\377\376')",
        r"rpk topic create $(printf '\377\376')",
        r"rpk group describe $(printf '\377\376')",
        r"rpk topic consume orders -g $(printf '\377\376')",
    ],
)
def test_a_name_that_is_not_utf8_is_refused(shell, line):
    done = shell(line)
    assert (done.returncode, done.stdout) == (2, b"")
    assert rb"\xff\xfe is not valid UTF-8" in done.stderr
