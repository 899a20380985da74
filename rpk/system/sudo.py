"""How a script becomes root on a host, and the sudo passwords that this process has been given.

A password exists only in memory and in pipes: sudo reads it from the first line of the script's standard input.
"""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

from rpk.out.errors import OperationFailed

PIPE_VARIABLE = "_RPK_SUDO_PIPE"
"""The descriptor from which rpk reads the passwords that its parent process prompted for."""
THIS_HOST = ""
"""The local host's key in `passwords`, since an SSH host may be named localhost."""
ASKED = "-- sudo asked --"
"""What `probe` prints if sudo wanted a password, or a second one."""
_INPUT_START = "-- rpk input --"
_READ_AHEAD_BYTES = 8192
"""How much of its input sudo-rs 0.2.5 consumes with the password."""
# If sudo needed no password after all, the script must not take it for its input.
_SKIP_PASSWORD = f"""while IFS= read -r line && [ "$line" != '{_INPUT_START}' ]; do :; done; unset line\n"""
_NO_PASSWORD = ("a password is required", "no tty present and no askpass")
_WRONG_PASSWORD = ("incorrect password attempt", "no password was provided", "Sorry, try again")
_OWN_LINE = re.compile(r"sudo(-rs)?: ")
# sudo's input is a pipe that stays open, and ends with an incomplete line. Once that is gone, sudo is waiting for
# a password. It is killed there, because PAM would count the end of the input as a failed attempt.
_PROBE = f"""
exec 5<> <(:) 3</dev/fd/5 4>/dev/fd/5 5>&-
is_asking=
is_consumed() {{ while read -t 0 -u 3; do [ -n "$(jobs -pr)" ] || return; sleep 0.02; done; }}
if IFS= read -r password; then printf '%s\\n' "$password" >&4; set -- -k; fi
LANGUAGE=en sudo "$@" -S -p '' sh -c : <&3 3<&- 4>&- &
is_consumed && printf . >&4 && is_consumed && is_asking=1 && kill -KILL $! 2>/dev/null
exec 4>&-
wait $! 2>/dev/null && exit
[ -n "$is_asking" ] || exit 1
echo '{ASKED}'
"""


class SudoFailed(OperationFailed):
    """The host responds, but sudo did not run the script."""


class PasswordNeeded(SudoFailed):
    """sudo got no password, or a wrong one."""


@cache
def passwords() -> dict[str, str]:
    """Return this process's table of passwords, by SSH host or `THIS_HOST`."""
    if not (descriptor := os.environ.pop(PIPE_VARIABLE, "")):
        return {}
    with open(int(descriptor), encoding="utf-8") as pipe:
        return dict(json.load(pipe))


def run_with_passwords(
    argv: Sequence[str],
    environment: Mapping[str, str],
    **options: Any,  # noqa: ANN401 - passed through
) -> subprocess.CompletedProcess[str]:
    """Run another rpk command, which then needs no prompt for the hosts that have had one."""
    reader, writer = os.pipe()
    try:
        with open(writer, "w", encoding="utf-8") as pipe:
            json.dump(passwords(), pipe)
        variables = {**environment, PIPE_VARIABLE: str(reader)}
        return subprocess.run(argv, env=variables, pass_fds=[reader], text=True, check=False, **options)
    finally:
        os.close(reader)


def as_root(script: str, *, has_password: bool = False) -> str:
    """Return a shell command that runs the script as root. With a password, its input must begin with `preamble`."""
    # The working directory may be unreadable to the service's user, or hold another redpanda.yaml.
    # dash skips a script's EXIT trap if a signal ends it, such as SIGPIPE after rpk was killed.
    start = "cd /; PATH=$PATH:/usr/sbin:/sbin; trap 'exit 1' HUP INT PIPE TERM\n"
    word = shlex.quote(f"{start}{_SKIP_PASSWORD * has_password}{script}")
    # `failure` reads sudo's English messages.
    sudo = "LANGUAGE=en exec sudo " + ('-k -S -p ""' if has_password else "-n")
    return f'if [ "$(id -u)" = 0 ]; then exec sh -c {word}; else {sudo} sh -c {word}; fi'


def probe() -> str:
    """Return a shell command that has sudo do nothing as root, with the password on its input if there is one.

    It prints `ASKED`, or else succeeds if sudo does. A wrong password counts as one failure, and none as none.
    """
    lacks_bash = r"printf 'error: bash is not installed\nhint: install bash\n' >&2; exit 1"
    return (
        f'[ "$(id -u)" != 0 ] || exit 0; command -v bash >/dev/null || {{ {lacks_bash}; }}\n'
        f"exec bash --norc -c {shlex.quote(_PROBE)}"
    )


def preamble(password: str | None, *, has_input: bool) -> bytes:
    """Return what precedes a script's input. sudo would count any line after a wrong password as another attempt."""
    if password is None:
        return b""
    padding = " " * _READ_AHEAD_BYTES
    return os.fsencode(f"{password}\n{padding}\n{_INPUT_START}\n" if has_input else f"{password}\n")


def password_needed(host: str, cause: str | None) -> PasswordNeeded:
    """Return the error for a host whose sudo has not been given its password."""
    return PasswordNeeded(
        f"cannot become root on {host}",
        cause=cause,
        hint="run the command on a terminal to enter the password; otherwise connect as root, or as a user "
        "who may run sudo without a password",
    )


def failure(host: str, lines: Sequence[str]) -> SudoFailed | None:
    """Return the error for a script's lines of stderr if it was sudo that failed."""
    if not lines or not _OWN_LINE.search(lines[-1]):
        return None
    message, text = f"cannot become root on {host}", "\n".join(lines)
    if "must have a tty" in text:
        return SudoFailed(
            message,
            cause=f"its sudoers file sets requiretty ({lines[-1]})",
            hint="add Defaults:USER !requiretty there with visudo, or connect as root",
        )
    if any(each in text for each in (*_NO_PASSWORD, *_WRONG_PASSWORD)):
        return password_needed(host, lines[-1])
    return SudoFailed(message, cause=lines[-1], hint="connect as root, or as a user who may run sudo")
