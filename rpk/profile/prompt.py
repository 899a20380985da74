"""`rpk profile prompt`."""

from typing import Annotated

from typer import Option

from rpk.config.run import Run, current
from rpk.out.errors import RpkError
from rpk.profile.prompt_format import render_prompt
from rpk.profile.store import named_or_selected, open_file

EXAMPLES = (
    ("PS1='$(rpk profile prompt)'\"$PS1\"", "add this to your shell's startup file"),
    ("rpk profile prompt --validate", "find out why the prompt is empty"),
)
OUTPUT = {"schema_version": "integer", "prompt": "string"}


def command(
    validate: Annotated[
        bool, Option("--validate", help="Report errors instead of printing nothing.")
    ] = False,
) -> None:
    """Print the selected profile for a shell prompt, with colors and no newline.

    The format is the profile's `prompt`, or else globals.prompt. It consists of styles (red, hi-green, bg-blue, bold, …)
    and quoted text, in which %n is the profile name. If no profile is selected or the format is invalid, nothing is
    printed, so the shell prompt keeps working.
    """
    run = current()
    try:
        text = _prompt(run)
    except RpkError:
        if validate:
            raise
        return
    if run.out.structured:
        run.out.document({"prompt": text})
    else:
        run.out.raw(f"vvv\n{text}\n^^^\n" if validate else text)


def _prompt(run: Run) -> str:
    file = open_file(run)
    profile = named_or_selected(run, file, None)
    prompt = profile.get("prompt") or run.settings.text("globals.prompt")
    return render_prompt(str(prompt), str(profile["name"]))
