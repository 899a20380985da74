"""`rpk transform init`."""

import os
import re
import shlex
from typing import Annotated

from typer import Argument, Option

from rpk.config.run import current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.wasm.project import FILE
from rpk.wasm.templates import FILES, project_files

EXAMPLES = (
    ("rpk transform init mask -l javascript", "a directory with the code, its types and a test"),
    ("rpk transform init score -l python", "the same in Python"),
    ("rpk transform init fast -l rust", "with Redpanda's SDK; rpk transform build compiles it"),
)
OUTPUT = {**DONE_FIELDS, "name": "string", "language": "string", "files[]": "string"}
DRY_RUN = True
LANGUAGES = {
    **{name: name for name in FILES},
    "tinygo": "go",
    "tinygo-no-goroutines": "go",
    "tinygo-with-goroutines": "go",
    "js": "javascript",
    "typescript": "javascript",
}
"""Template languages by --language value, including the aliases of Redpanda's rpk."""
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,63}", re.ASCII)


def command(
    directory: Annotated[
        str, Argument(metavar="[DIR]", help="The target directory; created if missing.")
    ] = ".",
    language: Annotated[
        str | None,
        Option("-l", "--language", metavar="LANGUAGE", help="javascript, python, rust or go."),
    ] = None,
    name: Annotated[
        str | None,
        Option("--name", metavar="NAME", help="The transform's name. Default: the directory name."),
    ] = None,
    install_deps: Annotated[
        bool,
        Option(
            "--install-deps", help="No effect: rpk transform build fetches the dependencies.", hidden=True
        ),
    ] = False,
) -> None:
    """Create a project: the code, a test with its records, and transform.yaml, which build, test and deploy read.

    JavaScript and Python need no build. Rust and Go use Redpanda's SDKs and are compiled to WebAssembly. Existing files
    are never overwritten.
    """
    del install_deps
    run = current()
    requested = language or run.out.prompt_for(
        "Language (javascript, python, rust or go):", flag="--language"
    )
    chosen = LANGUAGES.get(requested)
    if chosen is None:
        raise UsageError(f"unknown --language {requested}: use one of {', '.join(FILES)}")
    project_name = name or os.path.basename(os.path.abspath(directory))
    if not NAME.fullmatch(project_name):
        raise UsageError(
            f"{project_name!r} is not a valid project name: use at most 64 letters, digits, - and _",
            hint="choose another with --name NAME",
        )
    files = project_files(chosen, project_name)
    taken = [path for path in files if os.path.lexists(os.path.join(directory, path))]
    if FILE in taken:
        raise OperationFailed(
            f"{os.path.join(directory, FILE)} already exists", hint="choose another directory"
        )
    if taken:
        raise OperationFailed(
            f"{os.path.join(directory, taken[0])} already exists", hint="choose another directory"
        )
    if not run.options.dry_run:
        _write(directory, files)
    cd_prefix = "" if os.path.abspath(directory) == os.getcwd() else f"cd {shlex.quote(directory)}; "
    run.out.done(
        f"Created the project {project_name} in {directory}. Next: {cd_prefix}rpk transform {'build' if chosen in ('rust', 'go') else 'test'}",
        name=project_name,
        language=chosen,
        files=sorted(files),
    )


def _write(directory: str, files: dict[str, str]) -> None:
    try:
        for path, text in files.items():
            whole = os.path.join(directory, path)
            os.makedirs(os.path.dirname(whole) or ".", exist_ok=True)
            with open(whole, "x", encoding="utf-8") as opened:
                opened.write(text)
    except OSError as error:
        raise OperationFailed(f"cannot write {error.filename}", cause=error.strerror or str(error)) from error
