"""The version and Git revision of rpk. It reads files directly to keep `rpk --version` fast."""

from rpk import __version__


def revision() -> str:
    """Return the short commit hash that rpk was built from (see `setup.py`) or runs from, or `unknown`."""
    root = __file__.rsplit("/rpk/cli/", 1)[0]
    return (_text(f"{root}/rpk/REVISION") or head_commit(root))[:10] or "unknown"


def head_commit(root: str) -> str:
    """Return the HEAD commit of the checkout at `root`, from a loose or packed ref, or an empty string."""
    git = shared = f"{root}/.git"
    if (link := _text(git)).startswith("gitdir: "):
        # A linked worktree has its own HEAD but shares the refs.
        git = link[8:] if link[8] == "/" else f"{root}/{link[8:]}"
        common = _text(f"{git}/commondir")
        shared = common if common.startswith("/") else f"{git}/{common}"
    head = _text(f"{git}/HEAD")
    if not head.startswith("ref: "):
        return head
    branch = head[5:]
    packed = (line.split() for line in _text(f"{shared}/packed-refs").splitlines())
    return _text(f"{shared}/{branch}") or next((words[0] for words in packed if words[1:] == [branch]), "")


def _text(path: str) -> str:
    """Return a file's text without the newline; empty if it cannot be read."""
    try:
        with open(path, encoding="ascii", errors="replace") as file:
            return file.read().strip()
    except OSError:
        return ""


def version_line() -> str:
    """Return the output of `rpk --version`."""
    return f"rpk version {__version__} (rev {revision()})"
