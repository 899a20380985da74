"""The longer shell scripts that a deployment runs as root on its hosts. They are files so that ShellCheck reads them."""

import shlex
from importlib.resources import files


def script(*names: str, **variables: str) -> str:
    """Return the named scripts in order, after the assignments of their variables."""
    assignments = [f"{name}={shlex.quote(value)}\n" for name, value in variables.items()]
    texts = [files(__name__).joinpath(f"{name}.sh").read_text(encoding="utf-8") for name in names]
    return "".join([*assignments, *texts])
