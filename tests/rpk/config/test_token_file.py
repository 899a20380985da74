"""Tokens that come from a file."""

import pytest

from rpk.config import token_file
from rpk.config.settings import Settings, Value
from rpk.config.token_file import read_token
from rpk.out.errors import ConfigError


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_token_is_kept_while_its_file_is_missing(tmp_path, encoding):
    path = tmp_path / "token"
    path.write_text("a.b.c\r\n", encoding)
    assert read_token(str(path)) == "a.b.c"
    path.unlink()
    assert read_token(str(path)) == "a.b.c"


def test_the_first_read_waits_for_an_empty_file(tmp_path, monkeypatch):
    path = tmp_path / "token"
    path.touch()
    monkeypatch.setattr(token_file, "FIRST_READ_S", 60)
    monkeypatch.setattr(token_file.time, "sleep", lambda _: path.write_text("a"))
    assert read_token(str(path)) == "a"


@pytest.mark.parametrize(("text", "cause"), [("\n", "empty"), ('{"access_token": "secret"}', "quotes")])
def test_a_file_without_a_token_is_rejected_and_not_quoted(tmp_path, monkeypatch, text, cause):
    monkeypatch.setattr(token_file, "FIRST_READ_S", 0)
    (tmp_path / "token").write_text(text)
    with pytest.raises(ConfigError) as caught:
        read_token(str(tmp_path / "token"))
    assert cause in caught.value.cause
    assert "secret" not in caught.value.cause


def test_a_password_never_names_a_file():
    assert Settings({"user": Value("u", "-X"), "pass": Value("file:x", "-X")}).sasl.password == "file:x"
