"""A fork server for tests that run hundreds of rpk commands.

The server preloads rpk's libraries, whose import is most of a command's CPU time. Each command still gets its
own process and imports its own modules, so an import cycle still shows. Signals and resource limits of the
client do not reach the command, and it has no controlling terminal: use the installed `rpk` to test those.
"""

import gc
import importlib
import io
import marshal
import os
import runpy
import select
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
from contextlib import contextmanager, suppress
from pathlib import Path

PRELOADED = ("typer", "kafka", "confluent_kafka", "requests", "yaml", "psutil", "rpk.cli.app")
TIMEOUT_VARIABLE = "FORKED_RPK_TIMEOUT_S"
TIMEOUT_S = 120

# The client uses only built-in modules, so that it starts in a few milliseconds.
CLIENT = """\
import _signal, _socket, marshal, posix, sys

server = _socket.socket(_socket.AF_UNIX)
server.connect({address!r})
streams = b"".join(descriptor.to_bytes(4, sys.byteorder) for descriptor in range(3))
server.sendmsg([b"."], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, streams)])
server.sendall(marshal.dumps((sys.argv[1:], posix.environ, posix.getcwd(), posix.umask(0))))
server.shutdown(_socket.SHUT_WR)
status = int(server.recv(16))
if status < 0:
    if status != -_signal.SIGKILL:
        _signal.signal(-status, _signal.SIG_DFL)
    _signal.raise_signal(-status)
posix._exit(status)
"""


@contextmanager
def forked_rpk_program():
    """Yield the path of an executable named `rpk`, alone in its directory, that runs commands in the server."""
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listener:
        address, program = f"{folder}/socket", Path(folder, "bin", "rpk")
        program.parent.mkdir()
        if os.environ.get("RPK_TEST_EXECUTE"):
            program.symlink_to(Path(sys.executable).with_name("rpk"))
            yield program
            return
        client = Path(folder, "client.py")
        client.write_text(CLIENT.format(address=address))
        # A shebang cannot name an interpreter whose path has a space.
        program.write_text(f'#!/bin/sh\nexec {shlex.join([sys.executable, "-IS", str(client)])} "$@"\n')
        program.chmod(0o755)
        listener.bind(address)
        listener.listen()
        with subprocess.Popen(
            [sys.executable, "-P", __file__, str(listener.fileno())],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            pass_fds=[listener.fileno()],
            start_new_session=True,
        ) as server:
            listener.close()  # so that clients fail at once if the server dies
            try:
                yield program
            finally:
                os.killpg(server.pid, signal.SIGKILL)  # also the commands whose clients timed out


@contextmanager
def forked_rpk():
    """Yield `run(argv, stdin, environment, directory, timeout_s)`, which returns a `CompletedProcess` of bytes."""
    with forked_rpk_program() as program:

        def run(argv, stdin, environment, directory, timeout_s):
            with (
                tempfile.TemporaryFile() as source,
                tempfile.TemporaryFile() as stdout,
                tempfile.TemporaryFile() as stderr,
            ):
                source.write(stdin)
                source.seek(0)
                status = subprocess.call(
                    [program, *argv],
                    stdin=source,
                    stdout=stdout,
                    stderr=stderr,
                    env={**environment, TIMEOUT_VARIABLE: str(timeout_s)},
                    cwd=directory,
                )
                assert status != -signal.SIGALRM, f"{argv} did not end in {timeout_s} s"
                stdout.seek(0)
                stderr.seek(0)
                return subprocess.CompletedProcess(argv, status, stdout.read(), stderr.read())

        yield run


def serve(listener):
    """Fork for each client until stdin closes. Returns only in a command's process, with its connection."""
    while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
        connection, _ = listener.accept()
        if not os.fork():
            listener.close()
            if not (command := os.fork()):
                return connection
            status = os.waitstatus_to_exitcode(os.waitpid(command, 0)[1])
            with suppress(BrokenPipeError):
                connection.sendall(b"%d" % status)
            os._exit(0)
        connection.close()
        with suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
    sys.exit()


def adopt_client(connection):
    """Take over the client's standard streams, arguments, environment, working directory and umask."""
    with connection, connection.makefile("rb") as request:
        _, streams, _, _ = socket.recv_fds(connection, 1, 3)
        argv, environment, directory, umask = marshal.loads(request.read())
    for descriptor, stream in enumerate(streams):
        os.dup2(stream, descriptor)
        os.close(stream)
    sys.argv = [str(Path(sys.executable).with_name("rpk")), *argv]
    os.environ.clear()
    os.environb.update(environment)
    os.chdir(directory)
    os.umask(umask)
    sys.stdin, sys.stdout, sys.stderr = map(standard_stream, range(3))


def standard_stream(descriptor):
    """Open a standard stream with the buffering that a new interpreter would give it."""
    unbuffered = descriptor > 0 and bool(os.environ.get("PYTHONUNBUFFERED"))
    return io.TextIOWrapper(
        os.fdopen(descriptor, "wb" if descriptor else "rb", 0 if unbuffered else -1, closefd=False),
        encoding=sys.__stdin__.encoding,
        errors=sys.__stdin__.errors,
        newline="\n",
        line_buffering=not unbuffered and (descriptor == 2 or os.isatty(descriptor)),
        write_through=unbuffered,
    )


if __name__ == "__main__":
    for name in PRELOADED:
        importlib.import_module(name)
    runpy.run_path(str(Path(__file__).parents[1] / "default_ports.py"))["refuse_connections"]()
    gc.freeze()  # a collection in a child would copy every page
    adopt_client(serve(socket.socket(fileno=int(sys.argv[1]))))
    signal.alarm(int(os.environ.pop(TIMEOUT_VARIABLE, TIMEOUT_S)))
    from rpk.cli.main import main

    sys.exit(main())
