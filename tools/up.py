"""`make up`: go from a fresh clone to a running broker and a first record, and print the time of each stage.

This runs in the new environment before anything is installed, so it uses only the standard library.
"""

import json
import os
import re
import shlex
import subprocess
import sys
import textwrap
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BIN = ROOT / ".venv" / "bin"
RPK = str(BIN / "rpk")
TARGET_S = 60
TOPIC = "hello"
WIDTH = 80
INDENT = " " * 10
"""Aligns a note with the names of the stages."""


def fail(what, hint):
    sys.exit(fitted(what, "error: ") + "\n" + fitted(hint, "hint: "))


def fitted(text, label=""):
    """Wrap prose after its label, keeping paths and flags whole."""
    return textwrap.fill(
        text,
        WIDTH,
        initial_indent=label,
        subsequent_indent=" " * len(label),
        break_long_words=False,
        break_on_hyphens=False,
    )


def make(target):
    argv = ["make", "--silent", target]
    with subprocess.Popen(argv, cwd=ROOT, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as run:
        try:
            output = wait_with_timer(run)
        except BaseException:
            run.kill()
            raise
    if run.returncode:
        sys.stderr.write(output[-4000:])
        fail("the installation failed", f"the lines above are the installer's; make {target} runs it again")


def wait_with_timer(run):
    """Wait for a process and return its output, showing the elapsed seconds on a terminal."""
    begin = time.monotonic()
    while True:
        try:
            output = run.communicate(timeout=1)[0]
        except subprocess.TimeoutExpired:
            if sys.stdout.isatty():
                sys.stdout.write(f"\r{time.monotonic() - begin:6.0f} s")
                sys.stdout.flush()
        else:
            sys.stdout.write("\r\x1b[K" if sys.stdout.isatty() else "")
            return output


def install():
    make("interpreted")


def compile_hot_path():
    """Compile the hot-path modules while the interpreted broker runs; they take effect at its next start."""
    make("install")


def is_running():
    """Return whether the local cluster is still running. It may have been stopped or purged during compilation."""
    return any(
        broker["status"] == "running" for broker in json.loads(rpk("container", "status", "--format", "json"))
    )


def start_compiled(is_compiled):
    """Restart the broker if it is running and compiled modules were built."""
    if not is_running():
        note("the broker was stopped during compilation; rpk container start runs the compiled one")
    elif is_compiled:
        rpk("container", "stop")
        rpk("container", "start")
    else:
        note("nothing was compiled (does the C compiler work?): the broker runs interpreted")


def rpk(*argv, text=""):
    # With our stderr, rpk fits its messages to the terminal.
    run = subprocess.run([RPK, *argv], input=text, text=True, stdout=subprocess.PIPE, check=False)
    if run.returncode:
        sys.exit(run.returncode)
    return run.stdout


def start():
    """Start the cluster, and print two addresses of each broker: the whole table is too wide."""
    header, *rows = rpk("container", "start").split("\n\n")[0].splitlines()
    for row in rows:
        cells = dict(zip(header.split(), row.split(), strict=False))
        note(
            f"broker {cells['NODE-ID']}: Kafka API {cells['KAFKA-ADDRESS']}, Admin API {cells['ADMIN-ADDRESS']}"
        )


def round_trip():
    sent = f"hello at {time.time_ns()}"
    rpk("topic", "create", TOPIC, "--if-not-exists")
    position = rpk("topic", "produce", TOPIC, "-o", "%p:%o", text=sent + "\n")
    partition, offset = position.split(":")
    received = rpk("topic", "consume", TOPIC, "-p", partition, "-o", offset, "-n", "1", "-f", "%v")
    if received != sent:
        fail(f"sent {sent!r} and read {received!r}", "rpk container status shows the broker and its log")


def say(text):
    print(text, flush=True)  # noqa: T201 # the tool's own words


def note(text):
    """Print a remark on a stage. A long one breaks between its clauses, so that a command stays in one piece."""
    for clause in [text] if len(INDENT + text) <= WIDTH else re.split(r"(?<=[;:]) ", text):
        say(fitted(clause, INDENT))


def run(stages):
    for name, stage in stages:
        begin = time.monotonic()
        stage()
        say(f"{time.monotonic() - begin:6.1f} s  {name}")


def main():
    if sys.platform not in ("linux", "darwin"):
        fail(f"the broker does not run on {sys.platform}", "use Linux, macOS, or WSL 2 on Windows")
    if "--install-only" in sys.argv:  # the first step of make deploy
        run([("install into .venv", install)])
        return
    sys.path.insert(0, str(ROOT))
    from tools import compilation

    stages = [("install", install), ("start a broker", start), ("produce and consume a record", round_trip)]
    # make may have installed a Python before this process started.
    begin = float(os.environ.get("STARTED") or time.time())
    say("Installing into .venv; this usually takes about 15 seconds.")
    run(stages)
    total = time.time() - begin
    late = "" if total <= TARGET_S else f" (slower than the {TARGET_S} s we aim for)"
    say(f"{total:6.1f} s  from nothing to the first record{late}")
    if reason := compilation.obstacle():
        if not compilation.is_current():
            note(f"the broker runs interpreted, half as fast: {reason}")
    else:
        say(
            "\nThe broker is running. Compiling it takes a few minutes and doubles its speed;\nCtrl-C skips this."
        )
        try:
            run([("compile", compile_hot_path)])
        except KeyboardInterrupt:
            say(
                "\nCompilation skipped: the broker keeps running interpreted;\nmake install compiles it later."
            )
        else:
            run([("restart", lambda: start_compiled(compilation.is_current()))])
    say(
        "\nThe broker is running. Take the tour in docs/tour.md, or start with these:\n"
        f"  export PATH={shlex.quote(str(BIN))}:$PATH\n"
        f"  seq 1 100000 | rpk topic produce {TOPIC} -o ''\n"
        f"  rpk topic consume {TOPIC} -o :end -f '%p/%o %v\\n' | head\n"
        "  rpk console                   # the cluster in a browser\n"
        "  rpk container status          # its addresses, for any Kafka client\n"
        "  rpk container purge           # at the end: stop it and delete its data"
    )


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
