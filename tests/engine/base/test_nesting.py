"""The depth check of JSON text, compared with a recursive model."""

import json
from random import Random

import pytest

from engine.base.nesting import DEPTH_MAX, NestedTooDeeply, check_depth, flattened, parse_json
from tests.support.seeds import seeds

MISLEADING = '[]{}"\\\\"\x01\xff\u225b\u5b22\U0001f600 a'
"""Brackets, quotes and escapes, and characters whose UTF-16 form has the bytes of a bracket and a quote."""


def depth_of(value):
    if isinstance(value, dict):
        value = list(value.values())
    return 1 + max(map(depth_of, value), default=0) if isinstance(value, list) else 0


def draw(random, depth, alphabet):
    """Return a value of exactly this depth."""

    def text():
        return "".join(random.choices(alphabet, k=random.randrange(6)))

    if not depth:
        return random.choice((text(), text(), 1, None))
    items = [draw(random, random.randrange(min(depth, 3)), alphabet) for _ in range(random.randrange(3))]
    if depth > 1:
        items.insert(random.randint(0, len(items)), draw(random, depth - 1, alphabet))
    return items if random.random() < 0.5 else {f"{at}{text()}": item for at, item in enumerate(items)}


def unflattened(value, levels):
    """Parse the strings that replaced arrays and objects below `levels`."""
    if isinstance(value, dict):
        return {name: unflattened(item, levels - 1) for name, item in value.items()}
    if isinstance(value, list):
        return [unflattened(item, levels - 1) for item in value]
    return json.loads(value) if not levels and isinstance(value, str) else value


@pytest.mark.parametrize("seed", seeds(3, soak=100))
def test_the_check_agrees_with_a_recursive_model(seed):
    random = Random(seed)
    for _ in range(60):
        value = draw(
            random,
            random.choice((1, 2, 5, random.randint(1, 150))),
            random.choice((MISLEADING, "a", 'a"', "a]")),
        )
        depth = depth_of(value)
        text = json.dumps(value, ensure_ascii=random.random() < 0.5)
        for form in (text, text.encode(), bytearray(text.encode(random.choice(("utf-16", "utf-32-be"))))):
            assert parse_json(form, depth_max=depth) == value
            with pytest.raises(NestedTooDeeply):
                check_depth(form, depth - 1)
        limit = random.randint(0, depth)
        assert depth_of(json.loads(flattened(text.encode(), limit))) == limit


def test_flattening_keeps_the_content_as_text():
    value = {"a": ['"]', {"b": [["\\"], {"]": "ü"}]}], "c": [1]}
    assert unflattened(json.loads(flattened(json.dumps(value).encode(), 3)), 3) == value


def test_the_error_states_the_limit():
    assert parse_json("[" * DEPTH_MAX + "]" * DEPTH_MAX)
    with pytest.raises(ValueError, match="nested too deeply, more than 128 levels"):
        parse_json("[" * (DEPTH_MAX + 1) + "]" * (DEPTH_MAX + 1))


def test_unclosed_brackets_count():
    for function in (check_depth, flattened):
        with pytest.raises(NestedTooDeeply):
            function(b"[" * 100_000)
