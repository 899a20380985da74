"""`rpk cheat`: pages of worked examples."""

from importlib.resources import files
from typing import Annotated

from typer import Argument

from rpk.config.keys import suggestion
from rpk.config.run import current
from rpk.out.errors import NotFound
from rpk.out.pager import page
from rpk.out.tables import Column, Table, Text

EXAMPLES = (
    ("rpk cheat", "list the subjects"),
    ("rpk cheat topic", "show examples for topics"),
)
OUTPUT = {"name": "string", "title": "string", "text": "string"}


def pages() -> dict[str, str]:
    """Return the text of each page by name."""
    return {
        entry.name.removesuffix(".md"): entry.read_text(encoding="utf-8")
        for entry in files("rpk.cli.cheats").iterdir()
        if entry.name.endswith(".md")
    }


COMPLETIONS = {"name": pages}


def command(
    name: Annotated[
        str | None, Argument(metavar="TOPIC", help="Subject to show; omit it to list the subjects.")
    ] = None,
) -> None:
    """Show examples for common tasks."""
    out = current().out
    all_pages = pages()
    if name is None:
        rows = [{"name": key, "title": _title(text)} for key, text in sorted(all_pages.items())]
        table = Table((Column("NAME", "name"), Column("TITLE", "title")), rows)
        out.emit(rows, table, Text('Run "rpk cheat NAME" to show a page.'))
        return
    text = all_pages.get(name.lower())
    if text is None:
        near = suggestion(name, list(all_pages))
        raise NotFound(
            f"unknown page {name!r}", hint=f"rpk cheat {near}" if near else "rpk cheat lists the pages"
        )
    if out.structured:
        out.document({"name": name, "title": _title(text), "text": text})
    else:
        page(out, text)


def _title(text: str) -> str:
    return text.split("\n", 1)[0].lstrip("# ")
