"""The commands of other programs in rpk's messages can be pasted from a terminal of any width."""

import ast
import re
from pathlib import Path

import pytest

import rpk
from rpk.deploy import firewall_rules
from rpk.out.other_programs import PROGRAMS
from rpk.out.wrapping import wrap_message

SOURCE = Path(rpk.__file__).parent
NOT_PROGRAMS = {"increase", "multiport"}
"""Words before an option that the manual's prose lacks."""
WIDTHS = range(16, 130, 3)
# A word after "run" or before an option, and the word that follows it with any further options.
CANDIDATE = re.compile(
    r"(?<![^ (])(?:(?<=\brun )|(?=\S+ --?[a-zA-Z]))([a-z][a-z0-9-]+) [^ ,;)]+(?: -[^ ,;)]+)*"
)
SCRIPT = re.compile(r"\n|/dev/null|&& VALUE|^\S+ -\S+ VALUE|^(?:umask|\(umask|\[|\{|if \[|exec|find) |=\$\(")


def pasted(text, width):
    """Return the lines as a shell reads them."""
    return "\n".join(wrap_message(text, width)).replace(" \\\n", " ").splitlines()


def broken_at(text, command):
    return [width for width in WIDTHS if not any(command in line for line in pasted(text, width))]


def texts(path):
    """Yield the line and text of each string of a module but its docstrings, with VALUE for each placeholder."""
    nodes = list(ast.walk(ast.parse(path.read_text())))
    skipped = {each.value for each in nodes if isinstance(each, ast.Expr)}
    skipped |= {part for each in nodes if isinstance(each, ast.JoinedStr) for part in each.values}
    for node in nodes:
        if isinstance(node, ast.JoinedStr):
            parts = (each.value if isinstance(each, ast.Constant) else "VALUE" for each in node.values)
            yield node.lineno, "".join(parts)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in skipped:
            yield node.lineno, node.value


@pytest.fixture(scope="module")
def english():
    """The words of the manual's prose, which sets the names of programs as code."""
    pages = "\n".join(each.read_text() for each in (SOURCE.parent / "docs").rglob("*.md"))
    return set(re.findall(r"[a-z][a-z0-9-]+", re.sub(r"(?s)```.*?```|`[^`]*`", "", pages).lower()))


def commands(text, english):
    """Yield the start of each command that `text` seems to hold, also of a program that rpk does not know."""
    for match in CANDIDATE.finditer(re.sub(r"\brpk [^;,()]*", "", text)):
        if match[1] in PROGRAMS or not (match[1] in english or match[1] in NOT_PROGRAMS):
            yield match[0].rstrip(".:")


def test_every_command_in_a_message_can_be_pasted(english):
    found = [
        (f"{path.relative_to(SOURCE)}:{line}", text, command)
        for path in sorted(SOURCE.rglob("*.py"))
        for line, text in texts(path)
        if not SCRIPT.search(text)
        for command in commands(text, english)
    ]
    assert len(found) > 25
    broken = [
        f"{place}: {command}"
        for place, text, command in found
        if any(broken_at(f"{'x' * shift}; {text}", command) for shift in (1, 5, 9))
    ]
    assert not broken, (
        "add a program to rpk/out/other_programs.py, and another word to NOT_PROGRAMS:\n" + "\n".join(broken)
    )


@pytest.mark.parametrize("text", ["repair it with frobctl --all now", "run frobctl repair there"])
def test_the_search_finds_an_unknown_program(english, text):
    (command,) = commands(text, english)
    assert broken_at(f"the volume is damaged; {text}", command)


@pytest.mark.parametrize(
    ("text", "command"),
    [
        ("convert it with {}", "iconv -f WINDOWS-1252 -t UTF-8"),
        ("run {} there, or use --data-dir", "chmod o+x '/mnt/my disk'"),
        ("Start it with: {}", "systemctl start redpanda"),
        ("put each document on one line with {}, or split it", "jq -c . FILE"),
        ("check rpk cluster health or {}", "systemctl restart redpanda"),
        ("limit the input, as in {}", "head -n 10 FILE | rpk topic produce TOPIC"),
        ("use {}", "rpk topic consume TOPIC -f kcat -o :end | jq -c .value"),
        ("on a: {} ({} shows why it stopped)", "journalctl -u redpanda"),
        ("to read them, run {}.", "sudo chown -R redpanda: /var/lib/redpanda/data"),
        ("on the broker's host, run {}", "PIP_USER=0 /opt/venv/bin/python3.11 -m pip install duckdb"),
        ("install it with {}", "pip install 'rpk[query]'"),
        ("run {} once to verify its host key", "ssh root@node-1.example.test"),
    ],
)
def test_a_command_stays_whole(text, command):
    assert not broken_at(f"this is the next step; {text.replace('{}', command)}", command)


@pytest.mark.parametrize("firewall", ["firewalld", "ufw", "iptables", "nftables inet filter input"])
def test_firewall_rules_stay_whole(firewall):
    advice = firewall_rules.advice(firewall, ["10.0.0.2", "fd00::3"], "9092,9644-9694")
    command = advice.partition("example with ")[2].partition(", and save")[0]
    assert not broken_at(f"on a, {advice}. Check cloud security groups too", command)


def test_the_sentence_after_a_command_is_not_continued():
    text = "run namei -l /mnt/data to find the directory that denies access to the user of the service"
    assert not any(line.endswith("\\") for line in wrap_message(text, 30))
