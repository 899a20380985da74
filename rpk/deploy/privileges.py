"""Prompts for the sudo passwords that the hosts of a command need.

pam_faillock locks an account after three failures. A typed password therefore costs its host at most one, and
each host is offered at most one password that was typed for another.
"""

import getpass
import os
import select
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from contextlib import suppress

from rpk.client.fan_out import fan_out
from rpk.config.run import Run
from rpk.out.errors import OperationFailed, TransientError
from rpk.system import sudo
from rpk.system.remote import PROBE_S, Local, Remote

ATTEMPTS = 3
_PROMPT_S = 0.2
"""An incomplete line of sudo is a prompt once nothing has followed it for this long."""
_SILENCE_S = 40.0
"""Longer than the wait for a fingerprint. After it, sudo is taken to have prompted without such a line."""


def authenticate(run: Run, hosts: Iterable[Remote]) -> None:
    """On a terminal, prompt once for the hosts whose sudo needs a password, and again for those that refuse it.

    Raises PasswordNeeded after `ATTEMPTS` wrong ones. A host that fails otherwise is left to the command.
    """
    known = sudo.passwords()
    if run.options.no_input or not os.isatty(0):
        return
    targets = list(hosts)
    local = next((each for each in targets if isinstance(each, Local)), None)
    if local and sudo.THIS_HOST not in known and os.geteuid() != 0 and shutil.which("sudo"):
        _authenticate_here(run, local)
    others = [each for each in targets if not isinstance(each, Local) and each.name not in known]
    results = fan_out(others, _needs_password)
    for result in results.values():
        # The command itself reports a host that is down, or a sudo that refuses.
        if isinstance(result, OperationFailed) and not isinstance(result, sudo.SudoFailed):
            run.out.warning(f"cannot tell whether sudo needs a password: {result.message}")
    _prompt_for([host for host, result in results.items() if result is True])


def _needs_password(host: Remote) -> bool:
    if host.asks_for_password():
        return True
    if not _runs_scripts(host):
        # PAM wants no password, as with a key in ssh-agent, but sudo -n does not consult it.
        sudo.passwords()[host.name] = ""
    return False


def _runs_scripts(host: Remote) -> bool:
    try:
        host.run("true", timeout_s=PROBE_S)
    except sudo.SudoFailed:
        return False
    return True


def _prompt_for(hosts: Sequence[Remote]) -> None:
    """Offer each host the password of the one before it, so that neighbors with the same one share a prompt."""
    password = None
    for index, host in enumerate(hosts):
        with suppress(TransientError):
            if password is None or _refusal_of(password, host):
                password = _prompt(host, hosts[index + 1 :])


def _prompt(host: Remote, later: Sequence[Remote]) -> str:
    """Return the password that `host` accepts. The prompt also names the hosts that may be offered it."""
    names = ", ".join(each.name for each in (host, *later))
    cause = "no password was entered"
    with suppress(EOFError):
        for attempt in range(ATTEMPTS):
            password = getpass.getpass(f"sudo password for {names}{' (try again)' if attempt else ''}: ")
            if not (refusal := _refusal_of(password, host)):
                return password
            cause = refusal
    raise _gave_up(host, cause, f"ssh -t {host.name} sudo true")


def _refusal_of(password: str, host: Remote) -> str | None:
    """Return why the host refuses the password, or else keep it for its scripts. Raises TransientError."""
    try:
        if host.asks_for_password(password):
            return "sudo refused the password"
    except sudo.SudoFailed as error:
        # sudo asks no second time with passwd_tries=1, nor does sudo-rs with pam_faillock.
        return error.cause or error.message
    except OperationFailed:
        pass  # for example, the user may not run the command, which the first script reports
    sudo.passwords()[host.name] = password
    return None


def _gave_up(host: Remote, cause: str, check: str) -> sudo.PasswordNeeded:
    error = sudo.password_needed(host.name, cause)
    error.hint = f"check the password with {check}; repeated failures may have locked the account"
    error.commands = (check,)
    return error


def _authenticate_here(run: Run, host: Local) -> None:
    """Let sudo ask its own questions, which may include a second factor. Keep the answer only if sudo does not."""
    answers: list[str] = []
    while True:
        before = len(answers)
        try:
            reason = _relay_prompts(run, answers)
        except EOFError:
            raise _gave_up(host, "no password was entered", "sudo true") from None
        if reason is None:
            break
        if not answers:
            return
        # As over SSH, a sudo that asks no second time is run again.
        if not (before < len(answers) < ATTEMPTS and sudo.failure(host.name, [reason])):
            raise _gave_up(host, reason, "sudo true")
    if _runs_scripts(host):
        return
    password = answers[-1] if answers else ""
    if answers and host.asks_for_password(password):
        raise sudo.SudoFailed(
            f"cannot become root on {host.name}",
            cause="sudo asks for more than a password, and does not remember the authentication",
            hint="raise timestamp_timeout with visudo, or run the command as root",
        )
    sudo.passwords()[sudo.THIS_HOST] = password


def _relay_prompts(run: Run, answers: list[str]) -> str | None:
    """Have sudo do nothing as root, and add what is typed to `answers`. Return its last line if it fails.

    The command is that of the scripts: sudo --validate would prompt if any rule for the user needs a password.
    Raises EOFError.
    """
    last = "sudo failed"
    with subprocess.Popen(
        ["sudo", "-S", "sh", "-c", ":"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        bufsize=0,
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        rest = b""
        try:
            while True:
                if not select.select([process.stdout], [], [], _PROMPT_S if rest else _SILENCE_S)[0]:
                    answers.append(getpass.getpass(rest.decode(errors="replace") or "sudo password: "))
                    rest = b""
                    with suppress(BrokenPipeError):  # sudo's passwd_timeout has expired
                        process.stdin.write(sudo.preamble(answers[-1], has_input=False))
                elif output := process.stdout.read(4096):
                    *lines, rest = (rest + output).split(b"\n")
                    for line in filter(bytes.strip, lines):
                        last = line.decode(errors="replace").strip()
                        run.out.notice(last)
                else:
                    break
        except BaseException:
            with suppress(PermissionError):
                process.kill()  # PAM would count the end of the input as a failed attempt
            raise
    return last if process.returncode else None
