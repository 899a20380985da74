"""Advice whose parts a terminal, the console and `rpk doctor --fix` use differently."""

from typing import NamedTuple


class Fix(NamedTuple):
    """A next step. Advice that has neither a command nor a property is a plain string."""

    text: str
    """The advice, with ``{}`` in place of each item of `property`."""
    command: tuple[str, ...] = ()
    """Arguments of an rpk command that applies it without user input."""
    property: tuple[str, ...] = ()
    """The settings of rpk that it changes, as KEY=VALUE."""
    shell: tuple[str, ...] = ()
    """The shell commands within `text`. A terminal wraps them only after a backslash, so that they can be pasted."""

    def worded(self, flag: str) -> str:
        """Return the advice with `flag` before each setting."""
        text = self.text
        for each in self.property:
            text = text.replace("{}", f"{flag}{each}", 1)
        return text

    def __str__(self) -> str:
        return self.worded("-X ")


def setting_fix(text: str, *settings: str) -> Fix:
    """Return advice to change settings of rpk."""
    return Fix(text, property=settings)


def shell_fix(text: str, *commands: str) -> Fix:
    """Return advice to run shell commands. `text` has ``{}`` in place of each."""
    first, *rest = text.split("{}", len(commands))
    return Fix(first + "".join(map(str.__add__, commands, rest, strict=False)), shell=commands)
