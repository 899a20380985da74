"""The agent fetches a commit once."""

import os
from pathlib import Path

import pytest

from rpk.declarative.agent.git import CommitCache, Snapshot
from rpk.out.errors import NotFound
from tests.rpk.declarative.test_agent import commit, git

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("ref", ["HEAD", "live", "refs/heads/live", "v1"])
def test_commit_is_fetched_only_when_the_ref_moves(home, ref):
    Path("repository/prod").mkdir(parents=True)
    git("init", "--initial-branch=live")
    cache, trace = CommitCache(), Path("trace").resolve()
    environment = {**os.environ, "GIT_TRACE": str(trace)}
    for fetches, text in enumerate(("first", "second"), 1):
        revision = commit(text)
        git("tag", "--force", "--annotate", "--message", "Release", "v1")
        for _ in range(2):
            with Snapshot("repository", ref, os.getcwd(), environment, cache) as snapshot:
                assert (snapshot.commit, snapshot.read("prod/cluster.yaml")) == (revision, text.encode())
                with pytest.raises(NotFound):
                    snapshot.read("missing")
        assert trace.read_text().count("git fetch ") == fetches
    with Snapshot("repository", ref, os.getcwd(), environment, cache) as snapshot, pytest.raises(NotFound):
        snapshot.read("not-cached")
    assert trace.read_text().count("git fetch ") == 3
