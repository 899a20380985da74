"""The documents refer only to files, headings and log messages that exist, and the indexes are complete."""

import ast
import inspect
import pkgutil
import re
from functools import cache
from pathlib import Path

from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.errors import broker_error
from rpk.config.run import Run
from rpk.out.output import Output
from tests.compatibility import python_api
from tools import reference

ROOT = Path(__file__).resolve().parents[1]
DOCUMENTS = [
    path
    for top in ("engine", "rpk", "docs", "tests", "tools", "benchmarks")
    for path in sorted((ROOT / top).rglob("*.md"))
] + sorted(ROOT.glob("*.md"))
DOCS = ROOT / "docs"
PAGES = sorted(set(DOCS.glob("*.md")) - {DOCS / "README.md"})
ADRS = sorted((DOCS / "adr").glob("0*.md"))


def find_all(pattern: str, paths: list[Path]) -> list[tuple]:
    """Return every match in the documents, with its path."""
    return [(path, match) for path in paths for match in re.findall(pattern, path.read_text())]


def test_relative_links_resolve():
    links = find_all(r"\]\(([^)#:\s]+)(?:#[^)]*)?\)", DOCUMENTS)
    assert [f"{path}: {link}" for path, link in links if not (path.parent / link).exists()] == []


def test_linked_headings_exist():
    links = find_all(r"\]\(([^)#:\s]+\.md|)#([^)]+)\)", DOCUMENTS)
    assert [
        f"{path}: {page}#{anchor}"
        for path, (page, anchor) in links
        if anchor not in anchors(path.parent / (page or path.name))
    ] == []


def anchors(path: Path) -> set[str]:
    """Return the anchors that GitHub generates for the headings of a page."""
    headings = re.findall(r"^#+ (.+)", path.read_text(), re.M)
    return set(map(anchor_of, headings))


def anchor_of(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def test_files_that_are_named_exist():
    """Repository paths in code spans exist. For a placeholder such as `NAME.py`, its directory exists."""
    current = [path for path in DOCUMENTS if path.parent.name != "adr"]  # an ADR may name files that moved
    named = find_all(r"`((?:engine|rpk|tests|tools|docs|benchmarks)/[\w./-]+)`", current)
    named = [(path, re.sub(r"(NAME|(test_)?frobnicate).*", "", name)) for path, name in named]
    assert [
        f"{path}: {name}"
        for path, name in named
        if not any((ROOT / f"{name}{end}").exists() for end in ("", ".py"))
    ] == []


def test_a_package_readme_names_its_own_modules():
    """`name.py` in a package's README is a module of that package, or a test."""
    readmes = [path for path in DOCUMENTS if path.name == "README.md" and path.parent != ROOT]
    elsewhere = {"setup.py", *(path.name for path in (ROOT / "tests").rglob("*.py"))}
    assert [
        f"{path}: {name}"
        for path, name in find_all(r"`(\w+\.py)`", readmes)
        if name not in elsewhere and not any(path.parent.rglob(name))
    ] == []


def test_the_names_in_the_contributor_guide_exist():
    """The imports and dotted names of its recipes resolve, as do the methods and keyword arguments of their calls."""
    text = (ROOT / "CONTRIBUTING.md").read_text()
    for page, anchor in re.findall(r"\]\(([\w/]+/README\.md)#([^)]+)\)", text):
        sections = (ROOT / page).read_text().split("\n## ")
        (recipe,) = (each for each in sections if anchor_of(each.splitlines()[0]) == anchor)
        text += recipe
    dotted = re.findall(r"`((?:rpk|engine)(?:\.\w+){2,})", text)
    for module, names in re.findall(r"from ((?:rpk|engine)[\w.]+) import ([\w, ]+)", text):
        dotted += [f"{module}.{name.strip()}" for name in names.split(",") if name.strip()]
    for name in dotted:
        if "frobnicate" not in name:
            pkgutil.resolve_name(name)
    for owner, kind in (("out", Output), ("run", Run), ("client", KafkaClient)):
        methods = set(re.findall(rf"(?<![\w/.]){owner}\.(\w+)\(", text)) - {"frobnicate"}
        assert [name for name in methods if not hasattr(kind, name)] == []
    (keyword,) = re.findall(r"broker_error\([^)=]*?(\w+)=", text)
    assert keyword in inspect.signature(broker_error).parameters


def test_the_index_lists_every_page_once():
    """Each page of docs/, and the index of each subdirectory, has one row in docs/README.md."""
    listed = re.findall(r"^\| \[[^]]+\]\(([^)]+)\) \|", (DOCS / "README.md").read_text(), re.M)
    pages = [*PAGES, *DOCS.glob("*/README.md")]
    assert sorted(listed) == sorted(str(page.relative_to(DOCS)) for page in pages)


def test_the_installation_page_lists_the_python_api():
    section = (DOCS / "install.md").read_text().split("## Python API\n")[1].split("\n## ")[0]
    assert set(re.findall(r"^\| `([\w.]+)` \|", section, re.M)) == {*python_api.MODULES, python_api.PLUGIN}


def test_constants_on_the_limits_page_exist_in_their_modules():
    constants = re.findall(r"`([\w.]*?)\.?([A-Z_]+_MAX)`", (DOCS / "limits.md").read_text())
    assert constants
    for module, name in constants:
        assert module, f"give the module of {name}"
        source = (ROOT / "engine" / f"{module.replace('.', '/')}.py").read_text()
        assert re.search(rf"^{name}\b", source, re.M), f"{module} does not define {name}"


def test_the_index_lists_every_adr_by_its_title():
    index = (ROOT / "docs" / "adr" / "README.md").read_text()
    for path in ADRS:
        number, title = path.read_text().splitlines()[0].removeprefix("# ").split(". ", 1)
        assert f"| {number} | [{title}]({path.name}) |" in index


def test_each_adr_has_a_unique_number():
    """The file name and the title begin with the same number."""
    numbers = [int(path.name[:4]) for path in ADRS]
    assert [number for number in numbers if numbers.count(number) > 1] == []
    assert [path.name for path in ADRS if not path.read_text().startswith(f"# {int(path.name[:4])}. ")] == []


def test_quoted_messages_exist_in_the_broker_source():
    """A code span of four or more words in a table matches a broker message, with `…` for the variable parts."""
    pages = [*DOCS.glob("*.md"), *(reference.DIRECTORY / name for name in reference.written_pages())]
    quoted = [
        (path, text)
        for path, row in find_all(r"(?m)^\|.*", pages)
        for text in re.findall(r"`([^`]+)`", row)
        if text.count(" ") >= 3 and not text.startswith(("rpk ", "kubectl ", "helm ", "--"))
    ]
    assert [f"{path}: {text}" for path, text in quoted if not is_message(text)] == []


def is_message(text: str) -> bool:
    # A pattern that starts with `.*` would take quadratic time, and matches the same messages.
    pattern = ".*".join(re.escape(part) for part in text.split("…") if part)
    return re.search(pattern, messages()) is not None


@cache
def messages() -> str:
    """Return every string literal of the engine, one per line, with `…` for interpolated values."""
    literals = []
    for path in (ROOT / "engine").rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.JoinedStr):
                parts = [part.value if isinstance(part, ast.Constant) else "…" for part in node.values]
                literals.append("".join(parts))
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):
                literals.append(re.sub(r"%[-+.\d]*[a-z]", "…", node.value))
    return "\n".join(text.replace("\n", " ") for text in literals)
