"""Declarations of the flags that commands of several packages share."""

from typing import Annotated, TypeAlias

from typer import Option

HumanReadable: TypeAlias = Annotated[
    bool, Option("--human-readable", "-H", help="Print sizes in human-readable units.")
]
PasswordStdin: TypeAlias = Annotated[
    bool, Option("--password-stdin", help="Read the password from the first line of stdin.")
]
PasswordFile: TypeAlias = Annotated[
    str | None, Option("--password-file", metavar="FILE", help="Read the password from a file.")
]
Regex: TypeAlias = Annotated[
    bool, Option("--regex", "-r", help="Treat the names as regular expressions that match whole names.")
]
SshConfig: TypeAlias = Annotated[
    str | None,
    Option("--ssh-config", metavar="FILE", help="SSH configuration file to use instead of ~/.ssh/config."),
]
