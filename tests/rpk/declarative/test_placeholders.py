"""A placeholder such as `${NAME}` never becomes a secret."""

from pathlib import Path

import pytest

from rpk.config.typed_yaml import Document
from rpk.declarative.inputs import Inputs
from rpk.declarative.source import Source


@pytest.mark.integration
@pytest.mark.parametrize(
    ("text", "variable"),
    [
        ("users: [{name: a, password: '${APP}'}]", "APP"),
        ("users: [{name: a, password: '${APP:-hunter2}'}]", "APP"),
        ("users: [{name: a, password: 'x${hunter2}'}]", "VARIABLE"),
        ("users: [{name: a, password: '${{ secrets.APP }}'}]", "VARIABLE"),
        ("properties: {cloud_storage_secret_key: '${KEY}'}", "KEY"),
    ],
)
def test_placeholder_is_refused_with_the_next_step(rpk, home, text, variable):
    Path("cluster.yaml").write_text(text)
    error = rpk("cluster", "plan", "-f", "cluster.yaml", status=2).stderr
    assert "cluster.yaml:1" in error
    assert f"{{env: {variable}}}" in error
    assert "hunter2" not in error


def test_other_passwords_are_kept():
    document = Document("file", "users: [{name: a, password: {env: A}}, {name: b, password: 'pa$$word{1}'}]")
    users = Source(document, Inputs("", {"A": "${B}"})).desired.users
    assert [user.password for user in users.values()] == ["${B}", "pa$$word{1}"]
