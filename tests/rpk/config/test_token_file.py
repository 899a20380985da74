"""Tokens that come from a file."""

import pytest

from rpk.config import rpk_yaml, token_file
from rpk.config.settings import Settings, Value
from rpk.config.token_file import read_token
from rpk.out.errors import ConfigError


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-32"])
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


def test_settings_found_in_the_working_directory_name_no_token_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    profile = "{kafka_api: {sasl: {mechanism: oauthbearer, password: 'file:~/.vault-token'}}}"
    project, node = tmp_path / ".rpk.yaml", tmp_path / "redpanda.yaml"
    project.write_text(profile)
    node.write_text(f"rpk: {profile}")
    for load, path in ((lambda path, _: rpk_yaml.load_project(path), project), (rpk_yaml.node_layer, node)):
        with pytest.raises(ConfigError, match="token file"):
            load(str(path), print)
    assert rpk_yaml.node_layer(str(node), print, required=True)[1]["pass"] == "file:~/.vault-token"
