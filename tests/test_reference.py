"""The generated reference matches the code and renders as intended."""

import pytest
from markdown_it import MarkdownIt

from engine.config.cluster_config import CLUSTER_PROPERTIES
from tools import reference

MARKDOWN = MarkdownIt("commonmark").enable(["table", "strikethrough"])


def rendered_text(markdown):
    """Return the text of each paragraph, heading and table cell, without markup."""
    return [
        "".join(child.content for child in token.children if child.type in {"text", "code_inline"})
        for token in MARKDOWN.parse(markdown)
        if token.type == "inline"
    ]


def test_pages_are_up_to_date():
    committed = {path.name: path.read_text(encoding="utf-8") for path in reference.DIRECTORY.iterdir()}
    generated = reference.pages()
    names = (committed.keys() - reference.written_pages().keys()) | generated.keys()
    stale = sorted(name for name in names if committed.get(name) != generated.get(name))
    assert not stale, f"out of date in docs/reference: {', '.join(stale)}; run `make reference`"


def test_every_property_description_renders_unchanged():
    rendered = set(rendered_text((reference.DIRECTORY / "cluster-properties.md").read_text(encoding="utf-8")))
    assert [row.name for row in CLUSTER_PROPERTIES.values() if row.description not in rendered] == []


@pytest.mark.parametrize("text", ["a|b", "<topic> &lt;", "__a__ *b* ~~c~~ `d`", r"[1:$1](.*)\d"])
def test_markup_in_a_table_cell_is_escaped(text):
    assert rendered_text(reference.table(["A", "B"], [[reference.escape(text), "x"]])) == [
        "A",
        "B",
        text,
        "x",
    ]
