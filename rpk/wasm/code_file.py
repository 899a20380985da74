"""Locates and reads a transform's code, and parses its environment variables."""

import os
from collections.abc import Mapping, Sequence
from typing import Annotated, TypeAlias

from typer import Option

from rpk.config.lists import comma_separated
from rpk.config.parameters import NAMES
from rpk.config.run import Run
from rpk.out.errors import NotFound, OperationFailed, UsageError
from rpk.out.fix import shell_fix
from rpk.wasm.project import Project

Variables: TypeAlias = Annotated[
    list[str] | None, Option("--var", metavar="KEY=VALUE", help="An environment variable; repeatable.")
]
AllowedHosts: TypeAlias = Annotated[
    list[str] | None,
    Option("--allow-host", metavar="HOST:PORT", help="A service that the code may call; repeatable."),
    NAMES,
]

EXTENSIONS = (".wasm", ".js", ".py")
"""Extensions of a project's code file, in search order. The paths of Redpanda's JavaScript projects are tried
afterwards.
"""
SCRIPTS = ("javascript", "typescript")
BYTES_MAX = 1 << 30


def find_code(project: Project, command: str) -> str:
    """Return the path of the current project's code. Raises UsageError, with `command` as the example in its hint."""
    candidates = [project.name + extension for extension in EXTENSIONS] + [
        f"dist/{project.name}.js",
        "src/index.js",
    ]
    existing = [location for location in candidates if os.path.isfile(location)]
    if not project.name:
        raise UsageError(
            "no file was given, and this directory has no project", hint=f"name a file: {command}"
        )
    if not existing and project.language in SCRIPTS:
        raise UsageError(
            f"neither {project.name}.js nor dist/{project.name}.js exists",
            hint=shell_fix("run {}", "npm run build"),
        )
    if not existing:
        raise UsageError(f"{project.name}.wasm does not exist", hint="run rpk transform build")
    return existing[0]


def output_topics(values: Sequence[str] | None) -> list[str]:
    """Return the names in the values of --output-topic. A blank value is kept, so that no default replaces it."""
    return [name for value in values or () for name in comma_separated([value]) or [value]]


def stem(location: str) -> str:
    """Return the file name of a path or URL, without its extension."""
    return os.path.splitext(os.path.basename(location.partition("?")[0]))[0]


def read_code(run: Run, location: str) -> bytes:
    """Read code from a file or an HTTP(S) URL."""
    if not location.startswith(("http://", "https://")):
        return read_file(location)
    from rpk.client.http.download import download

    return download(run, location, BYTES_MAX)


def read_file(path: str) -> bytes:
    """Read a local file. Raises NotFound or OperationFailed."""
    try:
        with open(path, "rb") as opened:
            return opened.read(BYTES_MAX)
    except FileNotFoundError as error:
        raise NotFound(f"file {path} does not exist") from error
    except OSError as error:
        raise OperationFailed(f"cannot read {path}", cause=error.strerror or str(error)) from error


def variables(project: Mapping[str, str], assignments: Sequence[str]) -> dict[str, str]:
    """Merge the project's variables with those of --var KEY=VALUE, which take precedence."""
    merged = dict(project)
    for text in assignments:
        key, equals, value = text.partition("=")
        if not equals or not key:
            raise UsageError("--var takes KEY=VALUE")  # the text may be a secret
        merged[key] = value
    return merged
