"""`rpk transform build`."""

import os
import shutil
import sys
from typing import Annotated

from typer import Argument

from rpk.config.parameters import VERBATIM
from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.wasm.code_file import find_code, read_file
from rpk.wasm.offline import run_offline
from rpk.wasm.project import Project, read_project

EXAMPLES = (
    ("rpk transform build", "the project in this directory (transform.yaml)"),
    ("rpk transform build -- --verbose", "pass flags after -- to the compiler"),
)
OUTPUT = {**DONE_FIELDS, "file": "string", "size": "integer, bytes"}
DRY_RUN = True
TARGETS = ("wasm32-wasip1", "wasm32-wasi")
"""The current and the former name of Rust's WASI target."""
RUST_FLAGS = "-Ctarget-feature=+simd128"
TINYGO_SCHEDULERS = {"tinygo-with-goroutines": "asyncify"}


def command(
    words: Annotated[
        list[str] | None, Argument(metavar="[-- FLAG...]", help="Flags for the compiler."), VERBATIM
    ] = None,
) -> None:
    """Build the project in this directory into NAME.wasm.

    Rust needs cargo and the target wasm32-wasip1 (rustup target add wasm32-wasip1). Go needs tinygo, or else go, whose modules are larger.
    JavaScript and Python need no build; the command only checks that the code loads.
    """
    run = current()
    project = read_project()
    if project is None or not project.name:
        raise UsageError(
            "no transform.yaml with a name in this directory", hint="rpk transform init creates a project"
        )
    flags = words or []
    if project.language.startswith("rust"):
        tool, arguments, environment = "cargo", _cargo(project, flags), {"RUSTFLAGS": RUST_FLAGS}
    elif project.language.startswith(("go", "tinygo")):
        tool, arguments, environment = _go(project, flags)
    else:
        _check_script(project, flags)
        return
    if run.options.dry_run:
        run.out.done(f"{tool} {' '.join(arguments)}", file=f"{project.name}.wasm", size=0)
        return
    if tool != "cargo" and not os.path.exists("go.sum") and shutil.which("go"):
        _compile("go", ["mod", "tidy"], dict(run.environment))
    _compile(tool, arguments, {**run.environment, **environment})
    if tool == "cargo":
        _fetch_cargo_module(project)
    file = f"{project.name}.wasm"
    run.out.done(f"Built {file}.", file=file, size=os.path.getsize(file))


def _check_script(project: Project, flags: list[str]) -> None:
    if flags:
        raise UsageError(f"{flags[0]}: no compiler is needed for {project.language or 'a script'}")
    path = find_code(project, "rpk transform test mask.js --input records.json")
    source = read_file(path)
    started, _ = run_offline(
        source,
        file_name=path,
        name=project.name,
        input_topic=project.input_topic or "input",
        output_topics=project.output_topics or ["output"],
        environment=project.environment,
        allowed_hosts=(),
        limits={},
        records=[],
    )
    if (failure := started["failure"]) is not None:
        line = f" (line {failure['line']})" if failure["line"] else ""
        raise OperationFailed(f"{path} does not load", cause=failure["message"] + line)
    current().out.done(f"{path} loads; it needs no build.", file=path, size=len(source))


def _cargo(project: Project, flags: list[str]) -> list[str]:
    del project
    return ["build", "--release", f"--target={_rust_target()}", *flags]


def _rust_target() -> str:
    """Return the name of the WASI target that the installed rustc supports."""
    import subprocess

    if shutil.which("rustc") is None:
        return TARGETS[0]
    known = subprocess.run(
        ["rustc", "--print", "target-list"], capture_output=True, text=True, check=False
    ).stdout.split()
    return next((target for target in TARGETS if target in known), TARGETS[0])


def _go(project: Project, flags: list[str]) -> tuple[str, list[str], dict[str, str]]:
    file = f"{project.name}.wasm"
    if shutil.which("tinygo") is None and shutil.which("go") is not None:
        return (
            "go",
            ["build", "-ldflags=-s -w", "-o", file, *flags, "."],
            {"GOOS": "wasip1", "GOARCH": "wasm"},
        )
    scheduler = TINYGO_SCHEDULERS.get(project.language, "none")
    arguments = ["build", "-target=wasi", "-opt=2", "-panic=print", f"-scheduler={scheduler}", "-no-debug"]
    return "tinygo", [*arguments, "-o", file, *flags, "."], {}


def _compile(tool: str, arguments: list[str], environment: dict[str, str]) -> None:
    """Run the compiler, with its output sent to stderr."""
    import subprocess

    if shutil.which(tool) is None:
        raise NotFound(f"{tool} is not installed", hint=f"install {tool} and check PATH")
    status = subprocess.run([tool, *arguments], env=environment, stdout=sys.stderr, check=False).returncode
    if status:
        raise OperationFailed(f"{tool} failed with status {status}", hint=_hint(tool))


def _hint(tool: str) -> str | None:
    return "if the target is missing, run rustup target add wasm32-wasip1" if tool == "cargo" else None


def _fetch_cargo_module(project: Project) -> None:
    """Copy the newest module from cargo's target directory to NAME.wasm."""
    directories = [os.path.join("target", target, "release") for target in TARGETS]
    modules = [os.path.join(directory, f"{project.name}.wasm") for directory in directories]
    modules = sorted(filter(os.path.isfile, modules), key=os.path.getmtime)
    if not modules:
        raise NotFound(
            f"cargo did not produce {project.name}.wasm",
            hint=f"the package in Cargo.toml must be named {project.name}",
        )
    shutil.copyfile(modules[-1], f"{project.name}.wasm")
