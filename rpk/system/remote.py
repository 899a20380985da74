"""Runs shell scripts as root on the local host, or on other hosts over SSH with the user's configuration and keys."""

import copy
import os
import re
import shutil
import subprocess
import tempfile
import threading
import weakref
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import IO

from rpk.out.errors import OperationFailed, TransientError, UsageError
from rpk.system import sudo

CONNECT_S = 10
IDLE_S = 60
"""How long an unused connection stays open, also after this process is killed."""
HOLD_S = 40.0
"""How long a script of `Remote.holding` may take."""
PROBE_S = 30.0
"""How long sudo may take to accept or refuse a password."""
FAILED = 255
"""The exit status with which ssh reports its own failure. Any other status is the script's."""
LOCK = """
command -v flock >/dev/null || { printf 'error: flock is not installed\\nhint: install util-linux\\n' >&2; exit 1; }
# Wait briefly: the lock of a killed process is released when its connection closes.
exec 9>>/run/rpk.lock && flock -w 10 9 || {
    echo 'error: another rpk process is modifying the servers' >&2
    echo 'hint: wait for it to finish, then retry' >&2
    exit 1
}
"""
LOCAL = "localhost"
_OUTPUT_START = "-- rpk output --"
"""Separates a script's output from text that the host's shell start-up files print."""
_SOCKET_PARENT_MAX = 55
"""The longest directory that leaves room for ssh's control socket in a socket address of 104 bytes."""
_PROXY_LINES = 4
"""The proxy and ssh each end a failed connection with up to two lines."""
_SUDO_WARNING = "sudo: unable to resolve host"
_SSH_HINTS = (
    (
        "Host key verification failed",
        "run ssh {name} once to verify its host key; if the host was reinstalled, remove the old key with ssh-keygen -R",
    ),
    ("Could not resolve hostname", "check the spelling of {name}, or define it as a Host in ssh_config(5)"),
    (
        "Permission denied",
        "ssh {name} must work without a password: check the user name, and load the key with ssh-add or set IdentityFile",
    ),
    ("Connection refused", "check that sshd is running on {name}, and its Port in ssh_config(5)"),
)
_NAME = re.compile(r"([\w.-]+@)?[\w\[][\w.:\]%-]*", re.ASCII)
_ADDRESS = re.compile(r"[\w:][\w.:%-]*", re.ASCII)


class ConnectionLost(TransientError):
    """ssh could not connect, or lost its connection. A script that had started may have had any effect."""


class _Connection:
    """The one SSH connection that all scripts on a host share, since firewalls limit the rate of new ones."""

    def __init__(self, ssh: Sequence[str], name: str) -> None:
        self._ssh, self._name = ssh, name
        self._lock = threading.Lock()
        self._sharing: list[str] = []

    def command(self) -> list[str]:
        """Return the ssh command line to which a remote command is appended. The first one to run connects."""
        with self._lock:
            self._sharing = self._sharing or self._share()
        return [*self._ssh, *self._sharing, "--", self._name]

    def proxy_failure(self) -> ConnectionLost | None:
        """Return why connecting through the host's proxy fails, or None if it has no proxy or the proxy works.

        With ControlPersist, ssh discards the proxy's stderr, so this connects once more without sharing.
        """
        settings = _settings(_evaluate(self._ssh, self._name).stdout) if self._ssh else {}
        if "proxyjump" not in settings and "proxycommand" not in settings:
            return None
        try:
            done = subprocess.run(
                [*self._ssh, "-S", "none", "--", self._name, "exit"],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=CONNECT_S + 1,
                check=False,
            )
        except subprocess.TimeoutExpired:
            return None
        if done.returncode != FAILED:
            return None
        proxy = f"the jump host {settings['proxyjump']}" if "proxyjump" in settings else "the ProxyCommand"
        return ConnectionLost(
            f"cannot connect to {self._name} over SSH",
            cause="; ".join(done.stderr.decode(errors="replace").splitlines()[-_PROXY_LINES:]) or None,
            hint=f"check that {proxy} works without a prompt and can reach {self._name}",
        )

    def _share(self) -> list[str]:
        # The user's open connection may have needed a second factor, which a new one cannot ask for.
        if os.path.exists(_settings(_evaluate(self._ssh, self._name).stdout).get("controlpath", "")):
            return ["-o", "ControlMaster=no"]
        is_short = len(tempfile.gettempdir()) <= _SOCKET_PARENT_MAX
        directory = tempfile.mkdtemp(prefix="rpk-ssh-", dir=None if is_short else "/tmp")
        path = os.path.join(directory, "socket")
        weakref.finalize(self, _disconnect, [*self._ssh, "-S", path, "-O", "exit", "--", self._name], path)
        return ["-S", path, "-o", "ControlMaster=auto", "-o", f"ControlPersist={IDLE_S}"]


def _disconnect(command: Sequence[str], socket_path: str) -> None:
    if os.path.exists(socket_path):
        with suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, timeout=CONNECT_S, check=False
            )
    shutil.rmtree(os.path.dirname(socket_path), ignore_errors=True)


class Remote:
    """A host that is reached over SSH. `name` is passed to ssh; other hosts connect to `address`."""

    def __init__(self, name: str, address: str, options: Sequence[str], *, is_explicit: bool = True) -> None:
        self.name = name
        self.address = address
        self.is_explicit = is_explicit
        """Whether the user gave the address. Otherwise it is a default, such as the one that ssh connects to."""
        self._connection = _Connection(options, name)

    def at(self, address: str) -> Remote:
        """Return the same host with another address for the other hosts."""
        host = copy.copy(self)
        host.address = address
        return host

    def run(
        self,
        script: str,
        *,
        timeout_s: float,
        file: str | None = None,
        stdin: str = "",
        warn: Callable[[str], object] | None = None,
    ) -> str:
        """Run a shell script as root, with sudo if necessary, and return its stdout.

        The script reads the local `file`, or else the text `stdin`. Pass secrets that way: the script itself is
        visible in the process list. `warn` receives each warning that rpk prints in the script.

        Raises OperationFailed if the script fails, and TransientError if the host is unreachable or the timeout expires.
        """
        line = self._line(f"echo '{_OUTPUT_START}'\n{script}")
        start = sudo.preamble(self._password, has_input=bool(file or stdin))
        done = self._execute(line, start if file else start + stdin.encode(), file, timeout_s)
        stderr = done.stderr.decode(errors="replace")
        if warn:
            for warning in re.findall(r"^warning: (.*)", stderr, re.MULTILINE):
                warn(warning)
        if done.returncode:
            raise self._script_failure(done.returncode, stderr)
        return done.stdout.decode(errors="replace").partition(f"{_OUTPUT_START}\n")[2]

    def asks_for_password(self, given: str | None = None) -> bool:
        """Return whether sudo asks for a password, or for another one after `given`. False means that it succeeded.

        Raises as `run` does if it does neither.
        """
        line = self._shell(sudo.probe())
        done = self._execute(line, sudo.preamble(given, has_input=False), None, PROBE_S)
        if not done.returncode:
            return sudo.ASKED.encode() in done.stdout
        failure = self._failure(done.returncode, done.stderr.decode(errors="replace"))
        if isinstance(failure, sudo.PasswordNeeded):
            return True
        raise failure

    def locked(self) -> AbstractContextManager[None]:
        """Hold the host's deployment lock, which is also released if this process is killed.

        Raises OperationFailed if another process holds it, and TransientError if the host is unreachable.
        """
        return self.holding(LOCK)

    @contextmanager
    def holding(self, script: str) -> Iterator[None]:
        """Run a script as `run` does, and keep its shell alive until the context ends or this process is killed."""
        line = self._line(f"{script}\necho '{_OUTPUT_START}'\ncat >/dev/null")
        try:
            holder = subprocess.Popen(
                line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE
            )
        except OSError as error:
            raise _no_ssh(error) from error
        with holder:
            deadline = threading.Timer(HOLD_S, holder.kill)
            deadline.daemon = True
            deadline.start()
            assert holder.stdin is not None
            with suppress(BrokenPipeError):  # ssh has failed, which is reported below
                os.write(holder.stdin.fileno(), sudo.preamble(self._password, has_input=True))
            # The host's shell start-up files may print other lines first.
            is_held = any(each.endswith(f"{_OUTPUT_START}\n".encode()) for each in holder.stdout or ())
            deadline.cancel()
            if not is_held:
                _, stderr = holder.communicate()
                raise self._script_failure(holder.returncode, stderr.decode(errors="replace"))
            try:
                yield
            finally:
                with suppress(subprocess.TimeoutExpired):
                    holder.communicate(timeout=CONNECT_S)
                holder.kill()

    @property
    def _password(self) -> str | None:
        return sudo.passwords().get(self.name)

    def _line(self, script: str) -> list[str]:
        return self._shell(sudo.as_root(script, has_password=self._password is not None))

    def _shell(self, command: str) -> list[str]:
        # The login shell may be tcsh or fish, which treat these characters specially even in single quotes.
        escaped = re.sub(r"[\n!'\\]", lambda match: f"\\0{ord(match[0]):03o}", command)
        return [*self._connection.command(), f"""exec sh -c 'eval "$(printf %b "$1")"' sh '{escaped}'"""]

    def _execute(
        self, line: Sequence[str], start: bytes, file: str | None, timeout_s: float
    ) -> subprocess.CompletedProcess[bytes]:
        try:
            with _concatenated(start, file) if file else nullcontext() as source:
                return subprocess.run(
                    line,
                    stdin=source,
                    input=None if file else start,
                    capture_output=True,
                    timeout=timeout_s,
                    check=False,
                )
        except subprocess.TimeoutExpired as error:
            raise TransientError(f"{self.name}: timed out after {timeout_s:g} s") from error
        except OSError as error:
            raise _no_ssh(error) from error

    def _script_failure(self, status: int, stderr: str) -> OperationFailed | TransientError:
        failure = self._failure(status, stderr)
        # Each implementation of sudo has its own words for a missing password.
        if type(failure) is sudo.SudoFailed and self._password is None:
            with suppress(OperationFailed, TransientError):
                if self.asks_for_password():
                    return sudo.password_needed(self.name, failure.cause)
        return failure

    def _failure(self, status: int, stderr: str) -> OperationFailed | TransientError:
        # sudo warns about a host name that is missing from /etc/hosts, but runs the script.
        lines = [line.strip() for line in stderr.splitlines() if line.strip() and _SUDO_WARNING not in line]
        if status == FAILED:
            hint = next((hint for symptom, hint in _SSH_HINTS if symptom in stderr), None)
            if hint is None and (failure := self._connection.proxy_failure()):
                return failure
            hint = hint or "check that the host is running and that ssh {name} works without a prompt"
            return ConnectionLost(
                f"cannot connect to {self.name} over SSH",
                cause=lines[-1] if lines else None,
                hint=hint.format(name=self.name),
            )
        if refusal := sudo.failure(self.name, lines):
            return refusal
        fields = {name: line[len(name) + 2 :] for line in lines for name in ("error", "cause", "hint") if line.startswith(f"{name}: ")}  # fmt: skip
        message = fields.get("error") or (lines[-1] if lines else f"exit status {status}")
        return OperationFailed(f"{self.name}: {message}", cause=fields.get("cause"), hint=fields.get("hint"))


class Local(Remote):
    """The host that rpk runs on, which needs no SSH."""

    def __init__(self, address: str, *, is_explicit: bool = True) -> None:
        super().__init__(LOCAL, address, (), is_explicit=is_explicit)

    @property
    def _password(self) -> str | None:
        return sudo.passwords().get(sudo.THIS_HOST)

    def _shell(self, command: str) -> list[str]:
        return ["sh", "-c", command]


@contextmanager
def _concatenated(start: bytes, path: str) -> Iterator[IO[bytes] | None]:
    """Provide a stream of `start` and then the file, which may be too large to hold for every host."""
    with open(path, "rb") as file:
        if not start:
            yield file
            return
    with subprocess.Popen(
        ["cat", "-", os.path.abspath(path)], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as cat:
        assert cat.stdin is not None
        cat.stdin.write(start)
        cat.stdin.close()
        yield cat.stdout


def remotes(entries: Sequence[str], config: str | None) -> list[Remote]:
    """Parse comma-separated `[user@]host[=address]` entries. The address defaults to the host name that ssh
    resolves.

    config: an ssh configuration file to use instead of ~/.ssh/config. Raises UsageError.
    """
    options = ["ssh", *(("-F", config) if config else ())]
    options += ["-o", "BatchMode=yes", "-o", f"ConnectTimeout={CONNECT_S}", "-o", "ServerAliveInterval=10"]
    # Settings for interactive sessions would replace the script, corrupt its input or occupy local ports.
    options += ["-o", "RemoteCommand=none", "-o", "RequestTTY=no", "-o", "ClearAllForwardings=yes"]
    words = [part.strip() for each in entries for part in each.split(",")]
    for word in words:
        if _NAME.fullmatch(word.partition("=")[0]) is None:
            raise UsageError(
                f"--hosts: {word!r} is not a valid host", hint="for example --hosts a,root@b,c=10.0.0.3"
            )
    hosts: list[Remote] = []
    for word in words:
        name, _, address = word.partition("=")
        if name in {each.name for each in hosts}:
            raise UsageError(f"--hosts lists {name} twice")
        address = address.removeprefix("[").removesuffix("]") if address else _address(options, name)
        if _ADDRESS.fullmatch(address) is None:
            raise UsageError(
                f"--hosts: {address!r} is not a valid address", hint=f"for example {name}=10.0.0.3"
            )
        for other in hosts:
            if other.address == address:
                raise UsageError(
                    f"--hosts: {other.name} and {name} are the same server, {address}",
                    hint=f"if they are different servers, specify the address that brokers use: {name}=10.0.0.3",
                )
        hosts.append(Remote(name, address, options, is_explicit=bool(word.partition("=")[2])))
    return hosts


def _no_ssh(error: OSError) -> OperationFailed:
    return OperationFailed("cannot run ssh", cause=str(error), hint="install openssh-client")


def _evaluate(options: Sequence[str], name: str) -> subprocess.CompletedProcess[str]:
    """Let ssh print its configuration for `name`, without connecting."""
    try:
        return subprocess.run(
            [*options, "-G", "--", name],
            capture_output=True,
            text=True,
            check=False,
            stdin=subprocess.DEVNULL,
        )
    except OSError as error:
        raise _no_ssh(error) from error


def _settings(text: str) -> dict[str, str]:
    return dict(line.split(" ", 1) for line in text.splitlines() if " " in line)


def _address(options: Sequence[str], name: str) -> str:
    """Return the HostName that ssh_config(5) gives for `name`, or the name itself."""
    done = _evaluate(options, name)
    if done.returncode:
        raise UsageError(f"ssh rejected the host {name}", cause=done.stderr.strip().split("\n")[0])
    return _settings(done.stdout).get("hostname", name.rpartition("@")[2])
