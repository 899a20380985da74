"""Runs inside the release under test (`python adapter.py CHECKOUT`); no other file here imports that release.

It relies only on the console script that the checkout's pyproject.toml declares and on the public Python
modules. Each line on stdin is a JSON request, and its response is one line on stdout. Commands run in forked
children, which saves the start-up time of several hundred interpreters.
"""

import contextlib
import importlib
import inspect
import json
import os
import pkgutil
import runpy
import signal
import sys
import tempfile
import tomllib
import traceback
from pathlib import Path

COMMAND_SECONDS_MAX = 180
PRELOAD_AFTER = 5
"""Number of requests after which modules are preloaded; shorter sessions are faster without that."""
PRELOADED = ("typer", "kafka", "confluent_kafka", "requests", "yaml", "ruamel.yaml", "psutil")


def console_script(checkout):
    project = tomllib.loads((checkout / "pyproject.toml").read_text())["project"]
    module, _, name = project["scripts"]["rpk"].partition(":")
    loaded = importlib.import_module(module)
    assert Path(loaded.__file__).is_relative_to(checkout), f"{loaded.__file__} is not in {checkout}"
    return getattr(loaded, name)


def preload():
    """Import modules before forking, to save time. A module that fails here fails again in the command that
    needs it.
    """
    own = [each.name for each in pkgutil.walk_packages(sys.modules["rpk"].__path__, "rpk.")]
    for name in (*PRELOADED, *own, "engine.config.node_config", "engine.config.cluster_config"):
        if not name.endswith(("__main__", "pytest_plugin")):
            with contextlib.suppress(ImportError):
                importlib.import_module(name)


def call(main, args):
    sys.argv = ["rpk", *args]
    try:
        return main() or 0
    except SystemExit as end:
        return end.code or 0


def run(main, lines, stdin):
    """Run command lines in one child process; return each exit status and the combined output."""
    with contextlib.ExitStack() as stack:
        *streams, statuses = (stack.enter_context(tempfile.TemporaryFile(buffering=0)) for _ in range(4))
        streams[0].write(stdin.encode(errors="surrogateescape"))
        streams[0].seek(0)
        if (child := os.fork()) == 0:
            try:
                for number, stream in enumerate(streams):
                    os.dup2(stream.fileno(), number)
                sys.stdin, sys.stdout = os.fdopen(0, closefd=False), os.fdopen(1, "w", closefd=False)
                signal.alarm(COMMAND_SECONDS_MAX)
                for args in lines:
                    statuses.write(b"%d " % call(main, args))
            except BaseException:
                traceback.print_exc()
            finally:
                with contextlib.suppress(OSError, ValueError):
                    sys.stdout.flush()
                    sys.stderr.flush()
                os._exit(0)
        os.waitpid(child, 0)
        stdout, stderr, codes = (
            os.pread(each.fileno(), os.fstat(each.fileno()).st_size, 0).decode(errors="replace")
            for each in (*streams[1:], statuses)
        )
    return {"statuses": [int(code) for code in codes.split()], "stdout": stdout, "stderr": stderr}


def describe(name, value):
    """Yield (dotted name, description) for a public object and its public members."""
    if inspect.isclass(value):
        bases = [base.__name__ for base in value.__mro__[1:] if base.__module__ == "builtins"]
        yield name, {"kind": "class", "bases": bases}
        for owner in value.__mro__:
            for member in vars(owner) if owner.__module__ != "builtins" else ():
                attribute = inspect.getattr_static(value, member)
                if not member.startswith("_") or (member.endswith("__") and inspect.isfunction(attribute)):
                    yield from describe(f"{name}.{member}", attribute)
    elif inspect.isfunction(value):
        parameters = [
            {
                "name": each.name,
                "kind": each.kind.name,
                "default": None if each.default is each.empty else repr(each.default),
            }
            for each in inspect.signature(value).parameters.values()
        ]
        yield name, {"kind": "function", "parameters": parameters}
    else:
        yield name, {"kind": "attribute"}


def public_names(checkout, name):
    """Describe a module's exported names; empty if the checkout does not have the module."""
    try:
        module = importlib.import_module(name)
    except ModuleNotFoundError:
        return {}
    if not Path(module.__file__).is_relative_to(checkout):
        return {}  # found in another installation
    return dict(pair for each in module.__all__ for pair in describe(f"{name}.{each}", getattr(module, each)))


def serve(checkout):
    sys.path[0] = str(checkout)
    main = console_script(checkout)
    requests = sys.stdin  # children replace sys.stdin, and must not close this one
    for number, line in enumerate(requests):
        if number == PRELOAD_AFTER:
            preload()
        request = json.loads(line)
        if "module" in request:
            response = public_names(checkout, request["module"])
        else:
            response = run(main, request["lines"], request["stdin"])
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    runpy.run_path(str(Path(__file__).parents[1] / "support/default_ports.py"))["refuse_connections"]()
    serve(Path(sys.argv[1]))
