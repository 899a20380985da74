"""Tab completion in real bash, zsh and fish on a pseudo-terminal."""

import contextlib
import os
import pty
import select
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.support.fakes.kafka import FakeBroker

pytestmark = pytest.mark.integration

BIN = Path(sys.executable).parent
PROMPT = "READY> "
# Names with shell metacharacters, by unique prefix. Any client can give a group such a name.
NAMES = {
    "a": "a b  c",
    "b": "b$(touch RAN)",
    "c": "c`touch RAN`",
    "d": "d'; touch RAN; '",
    "e": 'e"; touch RAN; "',
    "f": "f*?[a]{1,2}",
    "g": "g:h=i@j",
    "h": "hé日本 語",
    "i": "i\\n\\",
    "j": "j!!&|<RAN>#~$HOME (touch RAN)",
}
OTHER_NAMES = ("k:!;touch RAN;", "l:'x", "m one", "m two", "n\ntouch RAN", "~root")
SETUP = {
    "bash": (["bash", "--norc", "--noprofile", "-i"], "source <(rpk generate shell-completion bash)"),
    "zsh": (
        ["zsh", "-f", "-i"],
        "autoload -Uz compinit; compinit -u -D; zstyle ':completion:*' menu no; setopt no_always_last_prompt; "
        "source <(rpk generate shell-completion zsh)",
    ),
    "fish": (["fish", "--no-config", "-i"], "rpk generate shell-completion fish | source"),
}


class Shell:
    """An interactive shell on a pseudo terminal."""

    def __init__(self, name: str, environment: dict[str, str]) -> None:
        command, setup = SETUP[name]
        self.kept = Path(environment["HOME"]) / "line"
        self.unread = ""
        self.pid, self.terminal = pty.fork()
        if self.pid == 0:
            os.chdir(environment["HOME"])
            os.execvpe(command[0], command, environment)
        if name == "fish":
            setup += f"; function fish_prompt; echo -n '{PROMPT}'; end"
        else:
            setup += f"; PS1='{PROMPT}'; PROMPT='{PROMPT}'" if name == "zsh" else f"; PS1='{PROMPT}'"
        self.write(f"{setup}; echo set''up\r")
        self.read_until("setup\r", 60)
        self.read_until(PROMPT, 60)

    def write(self, text: str) -> None:
        os.write(self.terminal, text.encode())

    def read_until(self, text: str, timeout_seconds: float) -> None:
        """Consume the output up to and including `text`."""
        deadline = time.monotonic() + timeout_seconds
        while text not in self.unread:
            assert select.select([self.terminal], [], [], max(0, deadline - time.monotonic()))[0], self.unread
            data = os.read(self.terminal, 65536)
            self.unread += data.decode(errors="replace")
            if (
                b"\x1b[c" in data or b"\x1b[0c" in data
            ):  # fish queries the terminal type and waits for the response
                os.write(self.terminal, b"\x1b[?62;c")
        self.unread = self.unread.partition(text)[2]

    def typed(self, line: str) -> list[str]:
        """Type `line`, Tab and Enter, and return the arguments that the shell passes to rpk."""
        # Ctrl-A and Ctrl-E put a command around the line that records its words.
        self.write(f"{line}\t\x01printf '%s\\n' \x05 > {self.kept}; echo do''ne\r")
        self.read_until("done\r", 30)
        self.read_until(PROMPT, 30)
        return self.kept.read_text().splitlines()

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)
        os.close(self.terminal)


@pytest.fixture(params=list(SETUP))
def shell(request, tmp_path):
    """An interactive shell of each installed kind, with rpk's completion and a cluster that has topics."""
    if shutil.which(request.param) is None:
        pytest.skip(f"{request.param} is not installed")
    (tmp_path / "fxa1").touch()  # what the name with a glob would expand to
    with FakeBroker(topics=("orders", "payments.eu", *NAMES.values(), *OTHER_NAMES)) as broker:
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(("RPK_", "XDG_"))}
        environment = inherited | {
            "HOME": str(tmp_path),
            "RPK_BROKERS": broker.address,
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "TERM": "xterm",
            "COLUMNS": "200",
            "LC_ALL": "C.UTF-8",
        }
        # Fill the cache first: on a busy machine, a Tab may give up on the cluster.
        command = [BIN / "rpk", "__complete", "--", "topic", "describe", ""]
        deadline = time.monotonic() + 60
        while not subprocess.run(command, env=environment, capture_output=True, check=True).stdout:
            assert time.monotonic() < deadline
        shell = Shell(request.param, environment)
        yield shell
        shell.close()


@pytest.mark.timeout(120)
def test_tab_completes_commands_flags_and_topics(shell):
    for line, expected in (
        ("rpk topi", "rpk topic"),
        ("rpk topic descr", "rpk topic describe"),
        ("rpk topic create --if-n", "rpk topic create --if-not-exists"),
        ("rpk topic describe ord", "rpk topic describe orders"),
        ("rpk topic describe orders pay", "rpk topic describe orders payments.eu"),
        ("rpk topic list --format js", "rpk topic list --format json"),
        ("rpk topic list --format=js", "rpk topic list --format=json"),
        ("rpk topic list -X broke", "rpk topic list -X brokers="),
        ("rpk nonsense ", "rpk nonsense"),
    ):
        assert shell.typed(line) == expected.split()


@pytest.mark.timeout(240)
def test_a_name_is_inserted_as_one_literal_word(shell, tmp_path):
    cases = [*NAMES.items()]
    cases += [(quote + start, NAMES[start]) for quote in "'\"" for start in "bcdeij"]
    cases += [
        ("g:", NAMES["g"]),
        ("g:h=i@", NAMES["g"]),
        ("hé日", NAMES["h"]),
        ("b\\$\\(to", NAMES["b"]),
        ('k:"', "k:!;touch RAN;"),
        ("l:'", "l:'x"),
        ("m\\ t", "m two"),
        ("'m t", "m two"),
        ('"m "t', "m two"),
        ("m\tt", "m two"),
        ("\\~r", "~root"),
        ("n", "n"),
    ]
    completed = [(typed, shell.typed(f"rpk topic describe {typed}")[3:]) for typed, _ in cases]
    assert completed == [(typed, [name]) for typed, name in cases]
    assert not (tmp_path / "RAN").exists()
