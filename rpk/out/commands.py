"""The entries of the command tables: the names and one-line help of commands and groups.

Every command package has a `commands.py` with one `Group` of these. It imports nothing else, which keeps help
and completion fast.
"""

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


class Command:
    """A command's table entry. `module` defines the typer function `command`, `EXAMPLES` and `OUTPUT`.

    help: one sentence. flags: letters of the hidden legacy flag sets that it accepts (S SASL, K Kafka and
    SASL, A Admin, C `--all`, O `--help-operations`). hidden: runnable but not listed. deprecated: the
    replacement command, named in a warning.
    """

    __slots__ = ("aliases", "deprecated", "flags", "help", "hidden", "module", "name")

    def __init__(
        self,
        name: str,
        module: str,
        help: str,
        *,
        aliases: Sequence[str] = (),
        flags: str = "",
        hidden: bool = False,
        deprecated: str | None = None,
    ) -> None:
        self.name = name
        self.module = module
        self.help = help
        self.aliases = tuple(aliases)
        self.flags = flags
        self.hidden = hidden
        self.deprecated = deprecated


class Group:
    """A command group's table entry: its name, one line of help, and its subcommands.

    default: the subcommand to run when the first argument names none (`tune all` is `tune run all`).
    examples: (command line, description) pairs for the group's help.
    sections: (title, names) pairs that group its subcommands in the help; the names are separated by spaces.
    """

    __slots__ = ("aliases", "children", "default", "examples", "flags", "help", "hidden", "name", "sections")

    def __init__(
        self,
        name: str,
        help: str,
        children: Sequence[Command | Group | Reference],
        *,
        aliases: Sequence[str] = (),
        flags: str = "",
        hidden: bool = False,
        default: str | None = None,
        examples: Sequence[tuple[str, str]] = (),
        sections: Sequence[tuple[str, str]] = (),
    ) -> None:
        self.name = name
        self.help = help
        self.children = tuple(children)
        self.aliases = tuple(aliases)
        self.flags = flags
        self.hidden = hidden
        self.default = default
        self.examples = tuple(examples)
        self.sections = tuple(sections)


class Reference:
    """A lazy reference to the `GROUP` of another package's `module`.

    misspelt: hidden aliases for names that other releases misspell.
    """

    __slots__ = ("aliases", "help", "hidden", "misspelt", "module", "name")

    def __init__(
        self,
        name: str,
        module: str,
        help: str,
        *,
        aliases: Sequence[str] = (),
        misspelt: Sequence[str] = (),
        hidden: bool = False,
    ) -> None:
        self.name = name
        self.module = module
        self.help = help
        self.aliases = tuple(aliases)
        self.misspelt = tuple(misspelt)
        self.hidden = hidden

    def load(self) -> Group:
        """Import the package's table."""
        from importlib import import_module

        group = import_module(self.module).GROUP
        if not isinstance(group, Group):
            raise TypeError(f"{self.module}.GROUP is not a Group")
        return group


def find(group: Group, name: str) -> Command | Group | None:
    """Return the child of `group` called `name` or having it as an alias; references are loaded."""
    for child in group.children:
        if name == child.name or name in child.aliases or name in getattr(child, "misspelt", ()):
            return child.load() if isinstance(child, Reference) else child
    return None
