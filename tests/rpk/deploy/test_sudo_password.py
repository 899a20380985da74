"""sudo's password, with shell scripts in place of ssh and sudo. tests/servers has the real ones."""

import os
import sys
from collections import Counter

import pytest

from rpk.config.run import Run
from rpk.deploy import privileges
from rpk.out.errors import OperationFailed
from rpk.system import sudo
from rpk.system.remote import Local, remotes

pytestmark = pytest.mark.integration

SECRET = "p4ss 'wörd\\"
PROGRAMS = {
    "id": "echo 1000",
    "ssh": 'echo "$*" >>"$HOME/arguments"; shift $(($# - 2)); [ "$1" != -- ] || exit 0; HOST=$1 exec sh -c "$2"',
    "sudo": r"""
[ ! -e "$HOME/$HOST.requiretty" ] || { echo 'sudo: sorry, you must have a tty to run sudo' >&2; exit 1; }
state=$HOME/${HOST:=here}
while case $1 in -n) is_silent=1 ;; -k) is_fresh=1 ;; -S) ;; -p) prompt=$2; shift ;; *) false ;; esac; do shift; done
fail() { echo "sudo: $1" >&2; exit 1; }
is_answered() {
    while IFS= read -r expected <&3; do
        printf %s "${prompt-question: }" >&2
        IFS= read -r given && [ "$given" = "$expected" ] || return
    done 3<"$state.password"
}
if [ -e "$state.password" ] && { [ -n "$is_fresh" ] || [ ! -s "$state.timestamp" ]; }; then
    [ -z "$is_silent" ] || fail 'words that no sudo has used'
    tries=$(cat "$state.tries" 2>/dev/null || echo 3)
    until is_answered; do
        echo "$HOST" >>"$HOME/failures"
        [ $((tries -= 1)) != 0 ] || fail 'no more tries'
        echo 'Once more.' >&2
    done
    [ ! -e "$state.timestamp" ] || echo valid >"$state.timestamp"
    [ ! -e "$state.buffered" ] || [ "$3" = : ] || head -c 8000 >/dev/null
fi
[ ! -e "$state.denied" ] || { echo 'The user is not listed.' >&2; exit 1; }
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

    monkeypatch.setattr(privileges.os, "geteuid", lambda: 1000)
    monkeypatch.delenv("HOST", raising=False)
    (home / "failures").touch()

    def run(required, typed, hosts=None):
        prompts, answers = [], iter(typed)

        def answer(prompt):
            prompts.append(prompt)
            for each in answers:
                return each
            raise EOFError

        monkeypatch.setattr("getpass.getpass", answer)
        for name, password in required.items():
            (home / f"{name}.password").write_text(password and f"{password}\n")
        hosts = hosts or remotes(["a=10.0.0.1,b=10.0.0.2,c=10.0.0.3"], None)
        privileges.authenticate(Run(), hosts)
        return hosts, prompts

    yield run
    sudo.passwords.cache_clear()


def failures(home):
    """Return how often PAM would have counted a failure on each host."""
    return Counter((home / "failures").read_text().split())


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


def test_three_wrong_passwords_end_the_command(log_in, home):
    with pytest.raises(sudo.PasswordNeeded, match="cannot become root on a"):
        log_in({"a": SECRET, "b": SECRET}, ["x", "y", "z", SECRET])
    assert failures(home) == {"a": 3}


@pytest.mark.parametrize(
    ("passwords", "typed", "failing"),
    [("12345", "12345", "bcde"), ("12222", "12", "b"), ("11222", "12", "c"), ("11211", "121", "cd")],
)
def test_a_host_is_offered_one_password_of_another_host(log_in, home, passwords, typed, failing):
    hosts = remotes([f"{name}={name}" for name in "abcde"], None)
    _, prompts = log_in(dict(zip("abcde", passwords, strict=True)), typed, hosts)
    assert len(prompts) == len(typed)
    assert [host.run("echo root", timeout_s=60) for host in hosts] == ["root\n"] * 5
    assert failures(home) == Counter(failing)


@pytest.mark.parametrize("host", ["a", "here"])
def test_a_sudo_that_allows_one_try_gets_another_prompt(log_in, home, host):
    (home / f"{host}.tries").write_text("1")
    hosts, _ = log_in({host: SECRET}, ["typo", SECRET], [Local("10.0.0.1")] if host == "here" else None)
    assert hosts[0].run("echo root", timeout_s=60) == "root\n"


def test_a_user_who_may_not_run_sudo_is_asked_once_and_gets_its_reason(log_in, home):
    (home / "a.denied").touch()
    hosts, _ = log_in({"a": SECRET}, [SECRET])
    with pytest.raises(OperationFailed, match="a: The user is not listed"):
        hosts[0].run("true", timeout_s=60)


def test_a_sudo_that_reads_past_the_password_takes_none_of_the_input(log_in, home):
    (home / "a.buffered").touch()
    hosts, _ = log_in({"a": SECRET}, [SECRET])
    assert hosts[0].run("cat", timeout_s=60, stdin="text\n") == "text\n"


@pytest.mark.parametrize("host", ["a", "here"])
def test_authentication_without_a_password_needs_no_prompt(log_in, host):
    hosts, _ = log_in({host: ""}, [], [Local("10.0.0.1")] if host == "here" else None)
    assert hosts[0].run("cat", timeout_s=60, stdin="text\n") == "text\n"


def test_a_host_that_cannot_be_probed_is_named(log_in, home, capsys):
    (home / "bash").write_text("#!/bin/sh\necho 'error: bash is broken' >&2; exit 1\n")
    (home / "bash").chmod(0o755)
    log_in({"a": SECRET}, [])
    assert "cannot tell whether sudo needs a password: a: bash is broken" in capsys.readouterr().err


class TestThisHost:
    @pytest.fixture
    def host(self):
        return Local("10.0.0.1")

    def test_no_prompt_where_sudo_needs_no_password(self, log_in, host):
        assert log_in({}, [], [host])[1] == []
        assert sudo.passwords() == {}

    def test_a_sudo_without_timestamps_is_asked_once(self, log_in, home, host):
        assert log_in({"here": SECRET}, ["typo", SECRET], [host])[1] == ["question: "] * 2
        assert log_in({}, [], [host])[1] == []
        assert host.run("cat", timeout_s=60, stdin="text\n") == "text\n"
        assert failures(home) == {"here": 1}

    def test_a_second_factor_is_relayed_and_the_timestamp_serves_the_scripts(self, log_in, home, host):
        (home / "here.timestamp").touch()
        log_in({"here": f"{SECRET}\n123456"}, [SECRET, "123456"], [host])
        assert log_in({}, [], [host])[1] == []
        assert host.run("echo root", timeout_s=60) == "root\n"
        assert (sudo.passwords(), failures(home)) == ({}, {})

    def test_a_second_factor_without_timestamps_is_named(self, log_in, host):
        with pytest.raises(sudo.SudoFailed) as raised:
            log_in({"here": f"{SECRET}\n123456"}, [SECRET, "123456"], [host])
        assert "timestamp_timeout" in raised.value.hint

    @pytest.mark.parametrize("typed", ["", "xyz"])
    def test_giving_up_costs_only_what_was_typed(self, log_in, home, host, typed):
        with pytest.raises(sudo.PasswordNeeded, match="cannot become root on localhost"):
            log_in({"here": SECRET}, typed, [host])
        assert failures(home).total() == len(typed)

    def test_its_password_goes_to_no_ssh_host(self, log_in, home, host):
        (namesake,) = remotes(["localhost=10.0.0.2"], None)
        log_in({"here": SECRET, "localhost": "other"}, [SECRET, "other"], [host, namesake])
        assert [each.run("echo root", timeout_s=60) for each in (host, namesake)] == ["root\n"] * 2
        assert failures(home) == {}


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
