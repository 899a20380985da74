"""Adds boot options to /etc/default/grub and Boot Loader Specification (BLS) entries, preserving existing options."""

import re
from collections.abc import Sequence

VARIABLE = "GRUB_CMDLINE_LINUX"
DEFAULT_VARIABLE = "GRUB_CMDLINE_LINUX_DEFAULT"
"""The GRUB variable whose options follow VARIABLE's, except in recovery entries. Amazon Linux sets only this one."""
DROP_INS = "/etc/default/grub.d"
"""The directory whose *.cfg files grub-mkconfig of Debian and Ubuntu reads in order, after /etc/default/grub."""
DROP_IN = f"{DROP_INS}/zz-rpk-tune.cfg"
BLS_ENTRIES = "/boot/loader/entries"
_BLS_ENABLED = re.compile(r"""^\s*GRUB_ENABLE_BLSCFG=["']?true\b""", re.MULTILINE)
_OPTIONS = re.compile(r"^[ \t]*options[ \t]+(.*)$", re.MULTILINE)


class AmbiguousCmdline(ValueError):
    """The variable is missing, set twice, or not one quoted value."""


def assignments(text: str, variable: str) -> list[str]:
    """Return the values that a shell file assigns to `variable`, as written."""
    return re.findall(rf"^[^#\n]*?\b{variable}\+?=(.*)$", text, re.MULTILINE)


def in_default_variable(text: str, options: Sequence[str]) -> bool:
    """Return whether the file's DEFAULT_VARIABLE sets one of the options, and so would override VARIABLE."""
    words = re.sub("[\"']", " ", " ".join(assignments(text, DEFAULT_VARIABLE))).split()
    names = {word.partition("=")[0] for word in words}
    return any(option.partition("=")[0] in names for option in options)


def defaults_with_options(text: str, options: Sequence[str]) -> str:
    """Return /etc/default/grub with the options in the variable that takes effect."""
    only_default = assignments(text, DEFAULT_VARIABLE) and not assignments(text, VARIABLE)
    return with_options(
        text, options, DEFAULT_VARIABLE if only_default or in_default_variable(text, options) else VARIABLE
    )


def drop_in_with_options(text: str, options: Sequence[str], variable: str) -> str:
    """Return rpk's file in grub.d, which appends the options to `variable`. `text` is empty for a new file."""
    text = text or "# Made by rpk redpanda tune cpu; rpk redpanda tune revert removes it.\n"
    if not assignments(text, variable):
        text += f'{variable}="${variable}"\n'
    return with_options(text, options, variable)


def menu_lacks(menu: str, options: Sequence[str]) -> bool:
    """Return whether the first Linux entry of a grub.cfg lacks one of the options."""
    entry = re.search(r"^\s*linux(?:16|efi)?\s+(.*)$", menu, re.MULTILINE)
    return entry is not None and bool(_missing(entry[1], options))


def with_options(text: str, options: Sequence[str], variable: str = VARIABLE) -> str:
    """Return the file with the `name=value` options added to the kernel command line in `variable`.

    An option that already has another value is appended again, because the kernel uses the last one. The text
    is unchanged if all options already take effect.
    """
    lines = text.splitlines(keepends=True)
    at = [index for index, line in enumerate(lines) if line.strip().startswith(f"{variable}=")]
    if len(at) != 1:
        raise AmbiguousCmdline(f"{variable} is set {len(at)} times; set it once")
    line = lines[at[0]]
    head, _, rest = line.partition("=")
    value = rest.strip()
    quote = value[:1]
    if quote in ("'", '"'):
        close = value.find(quote, 1)
        while close > 0 and quote == '"' and value[close - 1] == "\\":
            close = value.find(quote, close + 1)
        if close < 0:
            raise AmbiguousCmdline(f"the value of {variable} has no closing quote")
        value, trailing = value[1:close], value[close + 1 :]
    elif " " in value or "\t" in value:
        raise AmbiguousCmdline(f"the value of {variable} is not quoted")
    else:
        quote, trailing = '"', ""
    missing = _missing(value, options)
    if not missing:
        return text
    end = "\n" if line.endswith("\n") else ""
    joined = " ".join([*([value] if value else []), *missing])
    lines[at[0]] = f"{head}={quote}{joined}{quote}{trailing}{end}"
    return "".join(lines)


def uses_bls(defaults: str) -> bool:
    """Return whether this /etc/default/grub makes GRUB boot from BLS entries."""
    return _BLS_ENABLED.search(defaults) is not None


def entry_with_options(text: str, options: Sequence[str]) -> str | None:
    """Return a BLS entry with the options; None if it has no command line of its own, as with RHEL 8's $kernelopts."""
    lines = list(_OPTIONS.finditer(text))
    cmdline = " ".join(line[1] for line in lines)
    if not lines or re.search(r"\$\{?kernelopts\b", cmdline):
        return None
    end = lines[-1].end()
    return " ".join([text[:end], *_missing(cmdline, options)]) + text[end:]


def cmdline_with_options(text: str, options: Sequence[str]) -> str:
    """Return the text of /etc/kernel/cmdline with the options."""
    missing = _missing(text, options)
    return " ".join([text.rstrip(), *missing]) + "\n" if missing else text


def _missing(cmdline: str, options: Sequence[str]) -> list[str]:
    """Return the options that are absent, or overridden by a later value."""
    last = {word.partition("=")[0]: word for word in cmdline.split()}
    return [option for option in options if last.get(option.partition("=")[0]) != option]
