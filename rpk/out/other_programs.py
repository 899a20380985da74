"""Recognizes the commands of other programs in a message, so that a terminal can keep them fit for pasting.

Advice passes through plain strings, JSON and the output of rpk on other hosts, which lose an author's marks.
"""

PROGRAMS = (
    "apt", "apt-get", "cargo", "cat", "chgrp", "chmod", "chown", "chronyc", "curl", "df", "dmesg", "dnf",
    "docker", "dpkg", "echo", "ethtool", "firewall-cmd", "git", "groupadd", "grubby", "head", "helm", "iconv",
    "iostat", "ip6tables", "iptables", "journalctl", "jq", "kcat", "kill", "kubectl", "loginctl", "ls",
    "lsattr", "make", "mkdir", "mount", "mvn", "namei", "nft", "npm", "openssl", "pip", "pipx", "podman",
    "printf", "restorecon", "rm", "rustup", "semanage", "setfacl", "ss", "ssh", "ssh-add", "ssh-keygen",
    "sysctl", "systemctl", "timedatectl", "tuned-adm", "ufw", "ulimit", "umount", "useradd", "usermod", "uv",
)  # fmt: skip
"""tests/rpk/out/test_other_programs.py fails if a message has a command of a program that is missing here."""

_PROSE = (
    "a", "after", "again", "an", "and", "are", "as", "at", "before", "but", "by", "can", "cannot", "did",
    "does", "failed", "first", "for", "has", "if", "in", "instead", "is", "it", "its", "may", "must", "of",
    "on", "once", "or", "restarts", "shows", "so", "still", "that", "the", "then", "there", "timed", "until",
    "uses", "was", "when", "which", "with", "works",
)  # fmt: skip
"""The words with which a sentence continues after a command, or after a program's name."""

LEAD_IN = "(?:and|check|in|of|or|run|see|that|then|try|use|when|with) "
"""The words that introduce a command."""

# `to` is prose, except in the rules of ufw.
_END = rf"(?:{'|'.join(_PROSE)}|to(?! any port))(?![^ ,.:;)])"
_PIECE = r"""(?:'[^']*'|"[^"]*"|\$\([^()]*\)|(?![,.:](?: |$))[^ ;()`])"""
_ARGUMENT = rf"(?: (?!{_END})(?:{_PIECE}+|\.(?= )))"
# The colon of chown's `USER:` ends no clause.
_NAME = rf"chown(?: -\w+)* [^ :]+:(?= )|[^ (`]*python[\d.]*(?= -m )|{'|'.join(PROGRAMS)}"
START = rf"(?:sudo )?(?:[A-Z_]+={_PIECE}+ )*(?:{_NAME})(?={_ARGUMENT})"
"""Matches a program's name if an argument follows."""
COMMAND = rf"(?<![^ (`]){START}{_ARGUMENT}+"
"""Matches a command with its arguments, and the rest of its pipeline."""
