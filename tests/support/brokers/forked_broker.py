"""A fork server for brokers: imports take most of a broker's startup time, and the tests start hundreds.

Run as a program, it preloads the engine, then reads one JSON request per line and writes one response per line.
"""

import gc
import importlib
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from tests.support.brokers.loop_guard import run_node
from tests.support.waiting import WAIT_SECONDS_MAX

PRELOADED = ("engine.node.host", "engine.admin.app", "engine.http.protocol", "uvloop")
"""Only modules that every broker imports, so that optional subsystems still import their own."""
STARTUP_VARIABLES = ("ENGINE_", "PYTHON", "LD_", "MALLOC_", "LC_", "LANG", "TZ", "SSL_")
"""Prefixes of the environment variables that are read before or during the imports."""
EXECUTES = bool(os.environ.get("RPK_TEST_EXECUTE"))
"""Whether brokers and commands are executed instead of forked, as in `make soak`."""


def _startup_variables(environment):
    return {name: value for name, value in environment.items() if name.startswith(STARTUP_VARIABLES)}


class ForkedProcess:
    """A child of the fork server, with the methods of `subprocess.Popen` that control a process."""

    def __init__(self, server, pid):
        self._server = server
        self.pid = pid
        self.returncode = None

    def poll(self):
        if self.returncode is None:
            self.returncode = self._server.request(poll=self.pid)
        return self.returncode

    def wait(self, timeout=WAIT_SECONDS_MAX):
        deadline = time.monotonic() + timeout
        while self.poll() is None:
            if time.monotonic() > deadline:
                raise subprocess.TimeoutExpired(f"broker {self.pid}", timeout)
            time.sleep(0.005)
        return self.returncode

    def send_signal(self, number):
        if self.poll() is None:
            os.kill(self.pid, number)

    def terminate(self):
        self.send_signal(signal.SIGTERM)

    def kill(self):
        self.send_signal(signal.SIGKILL)


class ForkServer:
    """The client of a fork server, which starts with the first request. Thread-safe."""

    def __init__(self, environment):
        self._environment = environment
        self._lock = threading.Lock()
        self._request_ids = itertools.count()
        self._process = None

    def supports(self, environment):
        """Return whether a forked broker would behave like one that is executed with `environment`."""
        return _startup_variables(environment) == _startup_variables(self._environment)

    def spawn(self, arguments, directory, environment, log_path):
        """Start the equivalent of `python -m engine.node ARGUMENTS` in a new session."""
        sys.audit("os.fork")  # the server forks for the running test, whose tier must allow that
        return ForkedProcess(
            self, self.request(spawn=[arguments, str(directory), environment, str(log_path)])
        )

    def request(self, **request):
        with self._lock:
            if self._process is None:
                self._process = subprocess.Popen(
                    [sys.executable, "-P", __file__, *PRELOADED],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    text=True,
                    env=self._environment,
                    start_new_session=True,  # it must survive Ctrl-C until the fixtures have stopped their brokers
                )
            request_id = next(self._request_ids)
            print(json.dumps([request_id, request], default=os.fspath), file=self._process.stdin, flush=True)
            for line in self._process.stdout:
                response_id, result = json.loads(line)
                if response_id == request_id:  # a test's timeout can leave an earlier response unread
                    return result
        raise ChildProcessError("the broker fork server has exited; its error is on stderr")

    def close(self):
        if self._process is not None:
            self._process.communicate(timeout=WAIT_SECONDS_MAX)


def run_broker(arguments, directory, environment, log_path):
    """Run a broker in this forked process, and return its exit code."""
    os.setsid()
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    with Path(os.devnull).open("rb") as null, Path(log_path).open("ab") as log:
        for descriptor, file in enumerate((null, log, log)):
            os.dup2(file.fileno(), descriptor)
    return run_node(arguments)


def serve(modules):
    """Serve requests until stdin is closed."""
    gc.disable()
    for name in modules:
        importlib.import_module(name)
    from engine.kafka.dispatch import load_handlers

    load_handlers()
    exit_codes = {}
    for line in sys.stdin:
        request_id, request = json.loads(line)
        if "spawn" in request:
            if not (result := os.fork()):
                sys.exit(run_broker(*request["spawn"]))
            exit_codes.pop(result, None)
        else:
            # As with Popen, a child stays a zombie until it is polled, so its PID cannot be reused.
            pid = request["poll"]
            if pid not in exit_codes and (reaped := os.waitpid(pid, os.WNOHANG))[0]:
                exit_codes[pid] = os.waitstatus_to_exitcode(reaped[1])
            result = exit_codes.get(pid)
        print(json.dumps([request_id, result]), flush=True)


if __name__ == "__main__":
    serve(sys.argv[1:])
