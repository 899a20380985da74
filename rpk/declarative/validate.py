"""`rpk cluster validate`."""

from typing import TYPE_CHECKING, Any

from rpk.config.run import current
from rpk.declarative.plan import Files
from rpk.out.errors import ConfigError
from rpk.out.tables import Text
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from rpk.config.typed_yaml import Problem

EXAMPLES = (
    ("rpk cluster validate -f cluster.yaml", "check a file in a pull request"),
    ("rpk cluster validate -f base.yaml -f teams/", "also find conflicts between files"),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean: there are no errors",
    "files": "list of paths",
    "errors": "list of {file, line, message, hint}; line is null if the whole file is at fault",
    "warnings": "list of the same",
}


def command(file: Files) -> None:
    """Check a cluster file without a cluster.

    Reports every error with its line, and then exits 2. It opens no connection and reads no secret.

    Configs, properties and schemas are checked by the rules of the bundled broker. A name or principal that only
    another engine may know is a warning. rpk cluster plan finds the errors that depend on the cluster's state.
    """
    from rpk.declarative.merging import cluster_files

    out, paths = current().out, cluster_files(file)
    errors, warnings = (_rows(each, paths) for each in _check(paths))
    lines = [
        f"{label}: {row['message']}" + (f"; {row['hint']}" if row["hint"] else "")
        for label, rows in (("error", errors), ("warning", warnings))
        for row in rows
    ]
    verdict = () if errors else (f"No errors in {counted(len(paths), 'file')}.",)
    out.document(
        {"ok": not errors, "files": paths, "errors": errors, "warnings": warnings}, Text(*lines, *verdict)
    )
    if errors:
        raise ConfigError(
            f"found {counted(len(errors), 'error')} in {', '.join(file)}",
            hint="correct the lines, and run the command again",
        )


def _check(paths: Sequence[str]) -> tuple[list[Problem], list[Problem]]:
    """Return the errors and the warnings."""
    import os

    from rpk.config.typed_yaml import Problem
    from rpk.declarative.inputs import WithoutSecrets
    from rpk.declarative.limits import read_document
    from rpk.declarative.merging import MergedSource
    from rpk.declarative.offline_checks import findings
    from rpk.declarative.source import Source

    errors: list[Problem] = []
    warnings: list[Problem] = []
    parts = []
    for path in paths:
        try:
            document = read_document(path)
            document.problems = errors
            source = Source(document, WithoutSecrets(os.path.dirname(path), {}))
        except ConfigError as error:
            errors.append(Problem(path, error))
            continue
        parts.append(source)
        for refusal, certain in findings(source):
            (errors if certain else warnings).append(Problem(path, source.error(refusal)))
    if len(parts) > 1:
        MergedSource(parts)
    for part in parts:
        if any(any(each.desired.prefixes.values()) for each in parts) and not part.document.has_end_marker:
            warnings.append(Problem(part.document.path, part.missing_end_marker()))
    return errors, warnings


def _rows(problems: Iterable[Problem], paths: Sequence[str]) -> list[dict[str, Any]]:
    """Return the problems in the order of the files and lines. The ACLs of one entry have the same problems."""
    order = {path: at for at, path in enumerate(paths)}
    rows = {
        (order[path], error.line or 0, message): {
            "file": path,
            "line": error.line,
            "message": message,
            "hint": error.hint,
        }
        for path, error in problems
        for message in [str(error.as_json()["message"])]
    }
    return [rows[key] for key in sorted(rows)]
