"""The names that the source takes from the standard library, and which of them another build of Python lacks."""

import ast
import importlib
import json
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ("engine", "rpk", "rpk_transform")
FALLBACKS = {
    ("engine/storage/disk.py", "os.RWF_DSYNC"): "a descriptor with O_DSYNC also needs one call for a durable write",
    ("engine/storage/cache_calls.py", "os.RWF_NOWAIT"): "compiled modules call preadv2, and others ask mincore",
    ("rpk/client/net/trust_anchors.py", "os.memfd_create"): "a temporary file holds the public certificates",
}  # fmt: skip
"""The code that works differently without a name, and why the result is as good."""
_SKIPPED_BRANCHES = ("TYPE_CHECKING", "sys.platform == 'darwin'")
_FIND_MISSING = """
import json, pkgutil, sys
missing = []
for name in json.load(sys.stdin):
    try:
        pkgutil.resolve_name(name)
    except (AttributeError, ImportError):
        missing.append(name)
json.dump(missing, sys.stdout)
"""


class Use(NamedTuple):
    file: str
    name: str
    """Such as `os.O_PATH`."""
    default: str | None = None
    """The source of the third argument of `getattr`."""


class _Uses(ast.NodeVisitor):
    def __init__(self, file):
        self.file, self.found, self.modules = file, [], {}

    def visit_Import(self, node):
        for alias in node.names:
            top = alias.name.partition(".")[0]
            if top in sys.stdlib_module_names:
                self.modules[alias.asname or top] = alias.name if alias.asname else top
                self.found.append(Use(self.file, alias.name))

    def visit_ImportFrom(self, node):
        if not node.level and node.module.partition(".")[0] in sys.stdlib_module_names:
            self.found += [Use(self.file, f"{node.module}.{alias.name}") for alias in node.names]

    def visit_If(self, node):
        is_skipped = ast.unparse(node.test) in _SKIPPED_BRANCHES
        for child in node.orelse if is_skipped else ast.iter_child_nodes(node):
            self.visit(child)

    def visit_FunctionDef(self, node):
        outer, inside = self.modules, list(ast.walk(node))
        local = {each.arg for each in inside if isinstance(each, ast.arg)}
        local |= {
            each.id for each in inside if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)
        }
        self.modules = {name: module for name, module in outer.items() if name not in local}
        self.generic_visit(node)
        self.modules = outer

    visit_AsyncFunctionDef = visit_Lambda = visit_FunctionDef

    def visit_Attribute(self, node):
        if isinstance(node.value, ast.Name) and node.value.id in self.modules:
            self.found.append(Use(self.file, f"{self.modules[node.value.id]}.{node.attr}"))
        self.generic_visit(node)

    def visit_Call(self, node):
        match node:
            case ast.Call(
                ast.Name("getattr" | "hasattr"), [ast.Name(module), ast.Constant(name), *default]
            ) if module in self.modules:
                source = ast.unparse(default[0]) if default else None
                self.found.append(Use(self.file, f"{self.modules[module]}.{name}", source))
        self.generic_visit(node)


def uses_in(file: str, source: str) -> list[Use]:
    """Return a module's uses of the standard library on Linux."""
    visitor = _Uses(file)
    visitor.visit(ast.parse(source))
    return visitor.found


@cache
def source_uses() -> frozenset[Use]:
    paths = [path for package in PACKAGES for path in (ROOT / package).rglob("*.py")]
    return frozenset(use for path in paths for use in uses_in(str(path.relative_to(ROOT)), path.read_text()))


def lacking(python: Path | str, uses: frozenset[Use]) -> list[Use]:
    """Return the uses of names that `python` lacks."""
    names = json.dumps(sorted({use.name for use in uses}))
    missing = json.loads(subprocess.check_output([python, "-I", "-c", _FIND_MISSING], input=names, text=True))
    return [use for use in uses if use.name in missing]


def unhandled(python: Path | str) -> list[str]:
    """Return the uses that `python` lacks, unless they give the constant's value as a default or are in FALLBACKS."""
    return sorted(
        f"{use.file}: {use.name}"
        for use in lacking(python, source_uses())
        if use[:2] not in FALLBACKS and not _has_true_default(use)
    )


def _has_true_default(use: Use) -> bool:
    module_name, _, name = use.name.rpartition(".")
    if use.default is None:
        return False
    module = importlib.import_module(module_name)
    default = eval(use.default, {module_name: module})
    return isinstance(default, int) and default == getattr(module, name, default)
