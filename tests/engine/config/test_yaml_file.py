import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.base.nesting import DEPTH_MAX
from engine.config.errors import ConfigError
from engine.config.overrides import apply_sets
from engine.config.yaml_file import FILE_BYTES_MAX, parse_yaml, read_yaml_mapping


def test_plain_values():
    text = "a: 1\nb: [x, 2.5, true, null, 2024-01-01]\nc: {d: 'e'}\n"
    assert parse_yaml(text, file="f") == {"a": 1, "b": ["x", 2.5, True, None, "2024-01-01"], "c": {"d": "e"}}


BOMB = "a: &a [x,x,x,x,x,x,x,x,x,x]\n" + "".join(
    f"{chr(98 + i)}: &{chr(98 + i)} [{','.join(['*' + chr(97 + i)] * 10)}]\n" for i in range(8)
)


@pytest.mark.parametrize(
    ("text", "message_part"),
    [
        (BOMB, "aliases expanded"),
        ("a: &a [*a]", "recursive"),
        ("[" * 5000, "nest"),  # libyaml 0.2.6 and later has its own limit and message
        ("a: " + "{b: " * 5000, "too deeply"),
        ("a: 1\na: 2", "duplicate key"),
        ("? [x]\n: 1", "must be a string"),
        ("a: !!python/object:os.system x\nb: [", "not valid YAML"),
        ("a: b: c", "line 1"),
        ("\x00", "not valid YAML"),
    ],
)
def test_malicious_yaml_raises_a_clear_config_error(text, message_part):
    with pytest.raises(ConfigError) as caught:
        parse_yaml(text, file="redpanda.yaml")
    message = str(caught.value)
    assert message_part in message
    assert message.startswith("redpanda.yaml")
    assert "\n" not in message
    assert len(message) < 400


@given(st.text(max_size=80))
def test_arbitrary_text_parses_or_raises_config_error(text):
    try:
        parse_yaml(text, file="f")
    except ConfigError as error:
        assert "\n" not in str(error)


def test_unreadable_or_invalid_files_raise_config_error(tmp_path):
    big = tmp_path / "big.yaml"
    big.write_bytes(b" " * (FILE_BYTES_MAX + 1))
    latin = tmp_path / "latin.yaml"
    latin.write_bytes(b"a: \xff")
    scalar = tmp_path / "scalar.yaml"
    scalar.write_text("hello")
    for path in (big, latin, scalar, tmp_path / "missing.yaml", tmp_path):
        with pytest.raises(ConfigError, match=str(path)):
            read_yaml_mapping(path)
    empty = tmp_path / "empty.yaml"
    empty.write_text("")
    assert read_yaml_mapping(empty) == {}


@pytest.mark.parametrize("innermost", ["[]", "{}", "[1]"])
def test_aliases_count_toward_the_depth_limit(innermost):
    def document(depth):
        inner, outer = 60, depth - 62
        return f"a: &a {'[' * inner}{innermost}{']' * inner}\nb: {'[' * outer}*a{']' * outer}"

    assert parse_yaml(document(DEPTH_MAX), file="f")
    with pytest.raises(ConfigError, match="nested too deeply, more than 128 levels"):
        parse_yaml(document(DEPTH_MAX + 1), file="f")


def test_the_path_of_a_setting_counts_toward_the_depth_limit():
    path = ".".join("a" * (DEPTH_MAX - 1))
    assert apply_sets({}, [f"{path}=[]"])
    for item in (f"{path}=[[]]", ".".join("a" * 5000) + "=1"):
        with pytest.raises(ConfigError, match="nested too deeply, more than 128 levels"):
            apply_sets({}, [item])
