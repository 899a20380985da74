"""Runs the commands of one seed, and compares each with the model."""

import shlex
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import replace
from random import Random

from tests.rpk.topic.model import draw, formats
from tests.rpk.topic.model.consume import Disagreement, Observed, Read
from tests.rpk.topic.model.logs import Log, Place, Record
from tests.rpk.topic.model.peer import Peer
from tests.rpk.topic.model.produce import Load

Run = Callable[[list[str], bytes, bool], Observed]
"""Runs `rpk topic ARGV` with this input, and with pipes instead of files if the last argument is true."""


class Trial:
    def __init__(self, seed: int, peer: Peer, run: Run, name: str, model=Read) -> None:
        self._seed, self._peer, self._run, self._name = seed, peer, run, name
        self._model = model
        self._rng = Random(f"model {seed}")
        self._library = draw.library_of(seed)

    def run(self) -> None:
        """Raises `Disagreement` with the seed, the command line and the difference."""
        self._peer.provide(self._library)
        self._rng.choices((self._read, self._read_as_group, self._round_trip), (65, 25, 10))[0]()

    def _read(self) -> None:
        words, logs = draw.topics(self._rng, self._library)
        self._consume(draw.read(self._rng, words, logs), self._library.logs)

    def _read_as_group(self) -> None:
        words, logs = draw.topics(self._rng, self._library)
        commits = draw.commits(self._rng, logs)
        # Some clients commit a constant epoch, whatever they have read.
        self._peer.commit(self._name, commits, leader_epoch=self._rng.choice((-1, 0, 7)))
        for _ in range(self._rng.choice((1, 1, 2))):
            self._consume(draw.read(self._rng, words, logs, self._name, commits), self._library.logs, commits)
            commits = self._peer.commits(self._name)

    def _round_trip(self) -> None:
        """Load a dump, or else load text and read it back."""
        rng, topic = self._rng, self._name
        if dump := rng.random() < 0.6 and draw.dump(rng, self._library):
            layout, (stdin, records) = dump[-1], self._consume(dump, self._library.logs)
            partitions = rng.randint(len(self._library.of(dump[1])), 3)
        else:
            layout, records = draw.typed_input(rng)
            stdin, partitions = b"".join(formats.render(layout, each) for each in records), rng.randint(1, 3)
        is_cut = layout in draw.ANONYMOUS_LAYOUTS and rng.random() < 0.5
        stdin = stdin[:-1] if is_cut else stdin
        argv = draw.load(rng, topic, layout, partitions, is_cut=is_cut)
        self._peer.create(topic, partitions)
        observed = self._run(argv, stdin, rng.random() < 0.5)
        stored = self._peer.read(topic, partitions)
        with self._reporting(argv, observed, f"stdin: {stdin[:1000]!r}"):
            Load(argv, records, partitions, is_cut=is_cut).check(observed, stored)
        if not dump:
            ends = [each[-1].offset + 1 if each else 0 for each in stored]
            logs = {(topic, at): Log(stored[at], 0, end, end) for at, end in enumerate(ends)}
            self._consume(["consume", topic, "-o", ":end", "-f", rng.choice(formats.JSON_FORMATS)], logs)
        self._peer.delete(topic)

    def _consume(
        self, argv: list[str], logs: dict[Place, Log], commits: dict[Place, int] | None = None
    ) -> tuple[bytes, list[Record]]:
        observed = self._run(argv, b"", self._rng.random() < 0.5)
        if commits is not None:
            observed = replace(observed, commits=self._peer.commits(self._name))
        context = [_sketch(place, log) for place, log in logs.items() if "-r" in argv or place[0] in argv]
        if commits is not None:
            context.append(f"commits: {commits}, then {observed.commits}")
        with self._reporting(argv, observed, *context):
            return observed.stdout, self._model(argv, logs, commits or {}).check(observed)

    @contextmanager
    def _reporting(self, argv: list[str], observed: Observed, *context: str):
        try:
            yield
        except Disagreement as difference:
            lines = [f"seed {self._seed}: rpk topic {shlex.join(argv)}", str(difference)]
            lines += [f"status {observed.status}, stderr: {observed.stderr!r}", *context]
            raise Disagreement("\n".join(lines)) from None


def _sketch(place: Place, log: Log) -> str:
    """List the last records as OFFSET@SECONDS, the time being relative to `draw.EPOCH_S`."""
    records = " ".join(
        f"{each.offset}@{each.timestamp / 1000 - draw.EPOCH_S:.3f}".rstrip("0").rstrip(".")
        + ("" if each.fate == "committed" else f"({each.fate})")
        for each in log.records[-30:]
    )
    return f"{place[0]}/{place[1]} [{log.start}, {log.end}): {records}"
