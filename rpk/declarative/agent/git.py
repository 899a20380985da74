"""Reads files of a git repository from its objects. Without a working tree, no symbolic link or hook has any effect."""

import os
import posixpath
import re
import signal
import subprocess
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from rpk.config.redact import redact_text
from rpk.declarative.agent.https import BYTES_MAX
from rpk.out.errors import NotFound, OperationFailed, TransientError

COMMAND_S = 120.0


@dataclass(slots=True)
class CommitCache:
    """What was read from the latest commit, kept in memory between rounds."""

    object_id: str = ""
    """The object that the ref points to: the commit, or an annotated tag."""
    commit: str = ""
    outputs: dict[tuple[str, ...], bytes] = field(default_factory=dict)
    """The output of git commands, by their arguments."""


class Snapshot:
    """The newest commit of a branch or tag; a context manager. Raises RpkError.

    The commit is fetched into a temporary directory only if the cache lacks something that is read.
    """

    def __init__(
        self, repository: str, ref: str, directory: str, environment: Mapping[str, str], cache: CommitCache
    ) -> None:
        """Prepare a fetch. A relative `repository` is resolved against `directory`."""
        self._repository = repository
        self._ref = ref
        self._directory = directory
        self._environment = {**environment, "GIT_TERMINAL_PROMPT": "0"}
        # Each snapshot uses a new directory, so a killed process cannot leave a lock or partial state, and
        # nothing accumulates.
        self._temporary = tempfile.TemporaryDirectory(prefix="rpk-agent-")
        self._cache = cache
        self._is_fetched = False
        self.commit = ""

    def __enter__(self) -> Snapshot:
        try:
            self._git("init", "--quiet", "--bare", "--template=")
            self._ref, object_id = self._resolve()
            if object_id != self._cache.object_id:
                self._fetch()
            self.commit = self._cache.commit
        except BaseException:
            self._temporary.cleanup()
            raise
        return self

    def __exit__(self, *_exception: object) -> None:
        self._temporary.cleanup()

    def read(self, path: str) -> bytes:
        """Return a regular file, by its path from the root of the repository."""
        path = posixpath.normpath(path)
        is_inside = not path.startswith(("/", "../")) and "\0" not in path
        entry = (
            self._cached("--literal-pathspecs", "ls-tree", "--long", self.commit, "--", path).split()
            if is_inside
            else []
        )
        if not entry or not entry[0].startswith(b"100") or path in (".", ".."):
            raise NotFound(f"{path} is not a regular file in commit {self.commit[:12]}")
        if int(entry[3]) > BYTES_MAX:
            raise OperationFailed(f"{path} exceeds {BYTES_MAX >> 20} MiB")
        return self._cached("cat-file", "blob", entry[2].decode())

    def _fetch(self) -> None:
        self._git(
            "fetch", "--quiet", "--depth=1", "--no-tags", "--no-auto-gc", "--", self._repository, self._ref
        )
        object_id, commit = self._git("rev-parse", "FETCH_HEAD", "FETCH_HEAD^{commit}").decode().split()
        if commit != self._cache.commit:
            self._cache.outputs.clear()
        self._cache.object_id, self._cache.commit = object_id, commit
        self._is_fetched = True

    def _cached(self, *args: str) -> bytes:
        if args not in self._cache.outputs:
            if not self._is_fetched:
                self._fetch()
            if self._cache.commit != self.commit:
                raise TransientError(
                    f"{self._ref} moved while it was read", hint="the next round reads it again"
                )
            self._cache.outputs[args] = self._git(*args)
        return self._cache.outputs[args]

    def _resolve(self) -> tuple[str, str]:
        """Return the full name of the ref and the object that it points to.

        git would prefer a tag for a short name, so pushing one could bypass a protected branch.
        """
        ref = self._ref
        if re.fullmatch("[0-9a-f]{40}", ref):
            return ref, ref
        is_full = ref == "HEAD" or ref.startswith("refs/")
        names = [ref] if is_full else [f"refs/heads/{ref}", f"refs/tags/{ref}"]
        filters = [] if is_full else ["--heads", "--tags"]
        lines = self._git("ls-remote", *filters, "--", self._repository, *names).splitlines()
        listed = {name: object_id for object_id, _, name in (line.partition(b"\t") for line in lines)}
        matches = [name for name in names if name.encode() in listed]
        if not matches:
            raise NotFound(f"the repository has no branch or tag {ref}", hint="correct source.ref")
        if len(matches) > 1:
            raise OperationFailed(
                f"{ref} is both a branch and a tag", hint=f"set source.ref to {' or '.join(names)}"
            )
        return matches[0], listed[matches[0].encode()].decode()

    def _git(self, *args: str) -> bytes:
        try:
            process = subprocess.Popen(
                ["git", f"--git-dir={self._temporary.name}", *args],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                cwd=self._directory,
                env=self._environment,
                start_new_session=True,  # so that a timeout also ends ssh
            )
        except OSError as error:
            raise OperationFailed("cannot run git", cause=error.strerror, hint="install git") from error
        with process:
            try:
                output, messages = process.communicate(timeout=COMMAND_S)
            except BaseException as error:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                if isinstance(error, subprocess.TimeoutExpired):
                    raise TransientError(f"git {args[0]} timed out after {COMMAND_S:g} s") from error
                raise
        if process.returncode:
            first_line = messages.decode(errors="replace").strip().partition("\n")[0]
            raise TransientError(f"git {args[0]} failed", cause=redact_text(first_line))
        return output
