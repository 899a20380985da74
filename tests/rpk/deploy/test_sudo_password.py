"""sudo's password over SSH, with shell scripts in place of ssh and sudo. tests/servers has the real ones."""

import os
import sys

import pytest

from rpk.config.run import Run
from rpk.deploy import privileges
from rpk.out.errors import OperationFailed
from rpk.system import sudo
from rpk.system.remote import remotes

pytestmark = pytest.mark.integration

SECRET = "p4ss 'wörd\\"
PROGRAMS = {
    "id": "echo 1000",
    "ssh": 'echo "$*" >>"$HOME/arguments"; shift $(($# - 2)); [ "$1" != -- ] || exit 0; HOST=$1 exec sh -c "$2"',
    "sudo": r"""
[ ! -e "$HOME/$HOST.requiretty" ] || { echo 'sudo: sorry, you must have a tty to run sudo' >&2; exit 1; }
if [ -e "$HOME/$HOST.password" ]; then
    [ "$1" != -n ] || { echo 'sudo: a password is required' >&2; exit 1; }
    IFS= read -r given
    [ "$given" = "$(cat "$HOME/$HOST.password")" ] ||
        { echo "$HOST" >>"$HOME/failures"; echo 'sudo: 1 incorrect password attempt' >&2; exit 1; }
fi
while [ "$1" != sh ]; do shift; done
exec "$@"
""",
}


@pytest.fixture
def log_in(home, monkeypatch):
    """Returns a function that authenticates to hosts a, b and c on a terminal, and returns them and the prompts."""
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    monkeypatch.setattr(privileges.os, "isatty", lambda _: True)
    for name, script in PROGRAMS.items():
        (home / name).write_text(f"#!/bin/sh\n{script}\n")
        (home / name).chmod(0o755)

    def run(required, typed):
        prompts, answers = [], iter(typed)
        monkeypatch.setattr("getpass.getpass", lambda prompt: prompts.append(prompt) or next(answers))
        for name, password in required.items():
            (home / f"{name}.password").write_text(password)
        hosts = remotes(["a=10.0.0.1,b=10.0.0.2,c=10.0.0.3"], None)
        privileges.authenticate(Run(), hosts)
        return hosts, prompts

    yield run
    sudo.passwords.cache_clear()


def test_one_prompt_serves_every_script_and_reaches_no_argument_or_input(log_in, home):
    hosts, prompts = log_in({"a": SECRET, "b": SECRET}, [SECRET])
    assert prompts == ["sudo password for a, b: "]
    (home / "b.password").unlink()  # as after a change to NOPASSWD
    (home / "file").write_text("line\n" * 50_000)
    for host in hosts:
        assert host.run("cat", timeout_s=60) == ""
        assert host.run("cat", timeout_s=60, stdin="text\n") == "text\n"
        assert host.run("cat", timeout_s=60, file=str(home / "file")) == (home / "file").read_text()
        with host.holding(f"touch {home}/{host.name}.held"):
            assert (home / f"{host.name}.held").exists()
    assert "p4ss" not in (home / "arguments").read_text()


def test_a_typing_error_is_tried_on_one_host_and_another_password_gets_its_own_prompt(log_in, home):
    _, prompts = log_in({"a": SECRET, "b": SECRET, "c": "other"}, ["typo", SECRET, "other"])
    assert prompts == [
        "sudo password for a, b, c: ",
        "sudo password for a, b, c (try again): ",
        "sudo password for c: ",
    ]
    assert (home / "failures").read_text().split() == ["a", "c"]


def test_three_wrong_passwords_end_the_command(log_in):
    with pytest.raises(sudo.PasswordNeeded, match="cannot become root on a"):
        log_in({"a": SECRET}, ["x", "y", "z"])


def test_without_a_terminal_the_error_says_how_to_enter_it(log_in, monkeypatch):
    monkeypatch.setattr(privileges.os, "isatty", lambda _: False)
    hosts, _ = log_in({"a": SECRET}, [])
    with pytest.raises(sudo.PasswordNeeded) as raised:
        hosts[0].run("true", timeout_s=60)
    assert "on a terminal" in raised.value.hint


def test_requiretty_is_named(log_in, home):
    (home / "a.requiretty").touch()
    hosts, _ = log_in({}, [])
    with pytest.raises(OperationFailed) as raised:
        hosts[0].run("true", timeout_s=60)
    assert "!requiretty" in raised.value.hint


def test_a_child_command_inherits_the_passwords(log_in):
    log_in({"a": SECRET}, [SECRET])
    program = (
        "import os; from rpk.system import sudo; print(sudo.passwords()['a'], 'p4ss' in str(os.environ))"
    )
    done = sudo.run_with_passwords([sys.executable, "-c", program], os.environ, capture_output=True)
    assert done.stdout == f"{SECRET} False\n"
