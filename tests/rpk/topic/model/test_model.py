"""`consume` and `produce` do what a model written from the manual says. See README.md."""

import ast
import os
import re
import signal
import subprocess
import sys
import tempfile
import uuid
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from random import Random

import pytest

from tests.compatibility.program import released_source
from tests.rpk.topic.model import draw, flags
from tests.rpk.topic.model.consume import Disagreement, Observed, Read
from tests.rpk.topic.model.logs import Log, Record, Unspecified
from tests.rpk.topic.model.peer import TRANSACTION_TIMEOUT_MS, Peer
from tests.rpk.topic.model.trial import Trial
from tests.support.brokers.broker import ROOT, BrokerProcess
from tests.support.brokers.forked_rpk import TIMEOUT_VARIABLE, forked_rpk_program
from tests.support.seeds import seeds
from tests.support.waiting import WAIT_SECONDS_MAX

SAMPLE = 60
FAULTY_RELEASE = "35b55024"


def with_aborted_records(argv, logs, commits):
    def revived(log):
        return [replace(each, fate="committed") if each.fate == "aborted" else each for each in log.records]

    return Read(argv, {place: replace(log, records=revived(log)) for place, log in logs.items()}, commits)


def with_unanchored_globs(argv, logs, commits):
    words = [f"*{word}*" if flag == "--filter-key" else word for flag, word in pairwise(["", *argv])]
    return Read(words, logs, commits)


KNOWN_FAULTS = {"aborted records": with_aborted_records, "unanchored globs": with_unanchored_globs}
"""What that release does wrong, as a model with only that fault."""


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    properties = {"auto_create_topics_enabled": False, "transaction_max_timeout_ms": TRANSACTION_TIMEOUT_MS}
    with BrokerProcess(tmp_path_factory.mktemp("model"), cluster=properties) as process:
        yield process


@pytest.fixture(scope="module")
def peer(broker):
    client = Peer(broker.bootstrap)
    yield client
    client.close()


@pytest.fixture(scope="module")
def run(broker):
    with runner(broker) as function:
        yield function


@contextmanager
def runner(broker, source=ROOT, timeout_s=WAIT_SECONDS_MAX):
    """Yield a `trial.Run` for the checkout in `source`."""
    environment = {"HOME": str(broker.directory), "PATH": os.environ["PATH"], "TZ": "UTC"}
    environment |= {"RPK_BROKERS": broker.bootstrap, "RPK_ADMIN_HOSTS": broker.admin_url}
    environment[TIMEOUT_VARIABLE] = str(int(timeout_s))

    def run(argv, stdin, uses_pipes):
        with tempfile.TemporaryFile() as input_file, tempfile.TemporaryFile() as output_file:
            input_file.write(stdin)
            input_file.seek(0)
            files = {"stdin": input_file, "stdout": output_file}
            result = subprocess.run(
                [program, "topic", *argv], env=environment, cwd=broker.directory, stderr=subprocess.PIPE,
                check=False, **({"input": stdin, "stdout": subprocess.PIPE} if uses_pipes else files),
            )  # fmt: skip
            output_file.seek(0)
            stderr = result.stderr.decode(errors="replace")
            if result.returncode == -signal.SIGALRM:
                stderr += f"(did not end in {timeout_s:.0f} s)"
            return Observed(result.returncode, result.stdout or output_file.read(), stderr)

    with ExitStack() as stack:
        with pytest.MonkeyPatch.context() as patch:
            patch.delenv("RPK_TEST_EXECUTE", raising=False)  # an interpreter for each command is too slow
            patch.setenv("PYTHONPATH", f"{source}{os.pathsep}{Path(__file__).with_name('preload')}")
            program = stack.enter_context(forked_rpk_program())
        yield run


def agrees(seed, peer, run, **options):
    with suppress(Disagreement, Unspecified):
        Trial(seed, peer, run, f"m{uuid.uuid4().hex[:8]}", **options).run()
        return True
    return False


@pytest.mark.integration
@pytest.mark.parametrize("seed", seeds(SAMPLE, soak=SAMPLE + 2000))
def test_rpk_agrees_with_the_model(seed, peer, run):
    try:
        Trial(seed, peer, run, f"seed{seed}").run()
    except Disagreement as difference:
        raise pytest.fail.Exception(str(difference), pytrace=False) from None


@pytest.mark.soak
@pytest.mark.parametrize("fault", KNOWN_FAULTS)
def test_the_model_finds_a_released_fault(fault, broker, peer):
    """A seed has found the fault if it fails, and passes once the model is told about that fault alone."""
    # Its other faults keep some commands from ending.
    with runner(broker, released_source(FAULTY_RELEASE), timeout_s=15) as run:
        for seed in range(500):
            if agrees(seed, peer, run, model=KNOWN_FAULTS[fault]) and not agrees(seed, peer, run):
                print(f"seed {seed} finds {fault}")
                return
    pytest.fail("no seed finds it")


@pytest.mark.parametrize("command", flags.COVERED)
def test_the_model_covers_or_excludes_every_flag(command, invoke):
    own, _, shared = invoke("topic", command, "--help").stdout.partition("\nGlobal flags:")
    listed, global_flags = (
        {
            name
            for names in re.findall(r"^  (?:-\w, )?(--[\w-]+(?:, --[\w-]+)*)", text, re.M)
            for name in names.split(", ")
        }
        for text in (own, shared)
    )
    covered = {flags.long_name(each) for each in flags.COVERED[command]}
    assert covered.isdisjoint(flags.EXCLUDED[command])
    assert listed == (covered - global_flags) | flags.EXCLUDED[command].keys(), (
        "add the flag to the model and to draw.py, or to EXCLUDED in flags.py"
    )


def test_the_seeds_draw_every_covered_flag():
    drawn = {command: set() for command in flags.COVERED}
    for seed in range(600):
        rng = Random(seed)
        words, logs = draw.topics(rng, draw.library_of(seed))
        read = draw.read(rng, words, logs, group="g" * (seed % 2))
        for argv in (read, draw.load(rng, "t", draw.typed_input(rng)[0], 2, is_cut=False)):
            drawn[argv[0]] |= flags.CommandLine(argv).flags.keys()
    assert drawn == {command: set(map(flags.long_name, each)) for command, each in flags.COVERED.items()}


def test_the_model_imports_nothing_from_rpk():
    package = "tests.rpk.topic.model"
    files = [path for path in Path(__file__).parent.glob("*.py") if not path.name.startswith("test_")]
    for path in (*files, ROOT / "tests/support/waiting.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Import | ast.ImportFrom):
                for name in (
                    [node.module] if isinstance(node, ast.ImportFrom) else [n.name for n in node.names]
                ):
                    is_outside = name.partition(".")[0] in {*sys.stdlib_module_names, "confluent_kafka"}
                    is_own = name.startswith(package) and "test_" not in name
                    assert is_outside or is_own or name == "tests.support.waiting", f"{path.name}: {name}"


@pytest.mark.parametrize(
    ("status", "stdout", "commits", "difference"),
    [
        (0, "a0 a1 b0", {0: 2, 1: 1}, None),
        (0, "b0 a0 b1", {0: 1, 1: 2}, None),
        (0, "a1 a0 b0", {0: 2, 1: 1}, "after 0 right records"),
        (0, "a0 a0 b0", {0: 1, 1: 1}, "after 1 right records"),
        (0, "a0 b0", {0: 1, 1: 1}, "missing"),
        (0, "a0 a1 b0 b1", {0: 2, 1: 2}, "more than -n"),
        (1, "a0 a1 b0", {0: 2, 1: 1}, "the status is 1"),
        (0, "a0 a1 b0", {0: 2, 1: 2}, "to 2, expected 1 to 1"),
        (0, "a0 a1 b0", {0: 2}, "to None, expected 1 to 1"),
    ],
)
def test_the_model_accepts_only_a_merge_with_its_commits(status, stdout, commits, difference):
    logs = {
        ("t", number): Log([Record(value=f"{name}{at}".encode(), offset=at) for at in range(2)], 0, 2, 2)
        for number, name in enumerate("ab")
    }
    model = Read(["consume", "t", "-g", "g", "-n", "3", "-f", "%v "], logs, {})
    observed = Observed(status, f"{stdout} ".encode(), "", {("t", at): each for at, each in commits.items()})
    with pytest.raises(Disagreement, match=difference) if difference else nullcontext():
        model.check(observed)
