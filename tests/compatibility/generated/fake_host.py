"""A new host behind a fake ssh, on which bootstrap gets as far as writing redpanda.yaml.

The scripts that write the file really run, in a directory, and the release under test serves their rpk commands.
"""

import os
import platform
import shutil
import threading
from contextlib import ExitStack
from pathlib import Path

from tests.compatibility.program import Program, Result
from tests.support.default_ports import IMAGINARY_NETWORK

NAME, ADDRESS, SECOND_ADDRESS = "a", f"{IMAGINARY_NETWORK}1", f"{IMAGINARY_NETWORK}2"
_TOOLS = ("cat", "chmod", "chown", "cp", "date", "grep", "mkdir", "mv", "rm", "sed", "sh")
_PROGRAMS = {
    "id": "echo 0",
    "sync": "",
    "ssh": r"""
for script; do :; done
case " $* " in
*" -G "*) exit ;;
*'mkdir -p /etc/redpanda'*) exec sh -c "$(printf %s "$script" | sed "s|/etc/redpanda|$HOST/etc|g; s|/usr/local/bin/rpk|rpk|g")" ;;
esac
echo '-- rpk output --'
case $script in
*'machine=$(uname'*) cat "$HOST/facts"; echo time=$(date +%s); sed 's/^/config=/' "$HOST/etc/redpanda.yaml" 2>/dev/null; true ;;
*'redpanda tune all'*) : >"$HOST/configured"; exit 255 ;;
*) exec cat >/dev/null ;;
esac
""",
    "rpk": r"""
printf '%s\0' "$@" >"$HOST/request"
read -r status <"$HOST/response"
cat "$HOST/stdout"; cat "$HOST/stderr" >&2; exit $status
""",
}


class FakeHost:
    """A context manager. Its `PATH` has only harmless programs."""

    def __init__(self, directory: Path, checkout: Path) -> None:
        self._directory, self._checkout, self._stack = directory, checkout, ExitStack()
        programs = directory / "bin"
        programs.mkdir()
        for name in _TOOLS:
            (programs / name).symlink_to(shutil.which(name))
        for name, script in _PROGRAMS.items():
            (programs / name).write_text(f"#!/bin/sh\n{script}\n")
            (programs / name).chmod(0o755)
        for name in ("request", "response"):
            os.mkfifo(directory / name)
        (directory / "executable").write_text(f"#!/bin/sh\n# rpk 1 for Linux on {platform.machine()},\n")

    def __enter__(self) -> "FakeHost":
        directory, enter = self._directory, self._stack.enter_context
        variables = {"PATH": str(directory / "bin"), "HOST": str(directory)}
        self._workstation = enter(Program(directory / "workstation", self._checkout, **variables))
        self._installed = enter(Program(directory / "root", self._checkout))
        server = threading.Thread(target=self._serve, daemon=True)
        server.start()
        self._stack.callback(server.join)
        self._stack.callback((directory / "request").write_text, "")
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _serve(self) -> None:
        while arguments := (self._directory / "request").read_text().split("\0")[:-1]:
            result = Result(1, "", f"error: the fake host does not run {arguments}")
            if arguments[1:3] in (["redpanda", "config"], ["redpanda", "mode"]):
                result = self._installed.run(*arguments)
            (self._directory / "stdout").write_text(result.stdout)
            (self._directory / "stderr").write_text(result.stderr)
            (self._directory / "response").write_text(f"{result.status}\n")

    def bootstrap(self, config: str | None, used_ports: list[int], *flags: str) -> tuple[Result, str | None]:
        """Run the command on a host with this redpanda.yaml. Also return the file that it deploys, if any."""
        directory = self._directory
        shutil.rmtree(directory / "etc", ignore_errors=True)
        (directory / "etc").mkdir()
        (directory / "configured").unlink(missing_ok=True)
        if config is not None:
            (directory / "etc/redpanda.yaml").write_text(config)
        facts = [
            *(f"machine={platform.machine()}", "systemd=yes", "state=inactive", f"free={10**8}", "cpus=4"),
            *(f"ip={each}" for each in ("127.0.0.1", ADDRESS, SECOND_ADDRESS)),
            f"main_ip={ADDRESS}",
            *(f"listener=0.0.0.0:{port}\tnginx\t" for port in used_ports),
        ]
        (directory / "facts").write_text("\n".join(facts) + "\n")
        line = ("cluster", "bootstrap", "--file", str(directory / "executable"), "--format", "json")
        result = self._workstation.run(*line, *flags)
        is_configured = (directory / "configured").exists()
        return result, (directory / "etc/redpanda.yaml").read_text() if is_configured else None
