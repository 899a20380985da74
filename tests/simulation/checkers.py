"""Checkers of Raft's safety properties, updated during a simulation run. They raise `Violation`."""

from engine.model.ids import NodeId
from engine.raft.entries import ORIGIN, Position


class Violation(AssertionError):
    """A violation of a safety or liveness property."""


def require(condition: object, message: str) -> None:
    if not condition:
        raise Violation(message)


class ElectionSafety:
    """Checker of election safety (thesis 3.2) and of one granted vote per voter per term."""

    def __init__(self) -> None:
        self.leaders: dict[int, NodeId] = {}
        self._votes: dict[tuple[int, NodeId], NodeId] = {}

    def leads(self, node: NodeId, term: int) -> None:
        first = self.leaders.setdefault(term, node)
        require(first == node, f"nodes {first} and {node} both lead term {term}")

    def votes(self, voter: NodeId, term: int, candidate: NodeId) -> None:
        first = self._votes.setdefault((term, voter), candidate)
        require(first == candidate, f"node {voter} voted for {first} and {candidate} in term {term}")

    def forget(self, voter: NodeId) -> None:
        """Drop the votes of a node that lost its disk. It may vote again, but each term must still have one leader."""
        self._votes = {key: candidate for key, candidate in self._votes.items() if key[1] != voter}


class TermMonotonicity:
    """Checker that a node never restarts with a term below one in which it sent a message."""

    def __init__(self) -> None:
        self._sent_terms: dict[NodeId, int] = {}

    def note_sent(self, node: NodeId, term: int) -> None:
        self._sent_terms[node] = max(self._sent_terms.get(node, -1), term)

    def forget(self, node: NodeId) -> None:
        """Drop the recorded term of a node that lost its disk."""
        self._sent_terms.pop(node, None)

    def check_term(self, node: NodeId, term: int) -> None:
        sent_term = self._sent_terms.get(node, -1)
        require(term >= sent_term, f"node {node} is in term {term} after it spoke in term {sent_term}")


class LogMatching:
    """Checker of log matching (thesis 3.5): logs with the same term at a position are identical up to it."""

    def __init__(self) -> None:
        self._prefixes: dict[tuple[int, Position], int] = {(-1, ORIGIN): 0}

    def has(self, node: NodeId, term: int, position: Position, prefix: int) -> None:
        first = self._prefixes.setdefault((term, position), prefix)
        require(first == prefix, f"node {node} has another log before {position} of term {term}")

    def prefix(self, term: int, position: Position) -> int:
        require((term, position) in self._prefixes, f"nobody ever had a log ending at {position} of {term}")
        return self._prefixes[term, position]


class Committed:
    """Checker of state machine safety and leader completeness (thesis 3.6): committed entries never change."""

    def __init__(self) -> None:
        self.frontier = ORIGIN
        self._prefixes: dict[Position, int] = {ORIGIN: 0}
        self._frontier_at_loss: dict[NodeId, Position] = {}

    def lost_log(self, node: NodeId) -> None:
        self._frontier_at_loss[node] = self.frontier

    def refilled(self, node: NodeId, position: Position) -> None:
        """Check that a replica counts again only once it has an entry that was committed after its loss (ADR 16)."""
        if (frontier := self._frontier_at_loss.get(node)) is not None:
            require(
                position > frontier, f"node {node} is refilled to {position}, but lost its log at {frontier}"
            )

    def commits(self, node: NodeId, chain: Chain, commit: Position, since: Position) -> None:
        """Record and check that `node` advanced its commit position from `since` to `commit`."""
        require(commit in chain.prefixes, f"node {node} commits {commit}, which is no place in its log")
        if commit <= self.frontier:
            self._agree(node, commit, chain.prefixes[commit])
            return
        self.agrees(node, chain)
        for position in chain.between(since, commit):
            recorded = self._prefixes.setdefault(position, chain.prefixes[position])
            require(
                recorded == chain.prefixes[position], f"node {node} commits another log before {position}"
            )
        self.frontier = commit

    def agrees(self, node: NodeId, chain: Chain) -> None:
        """Check that the log of `node` contains every committed entry."""
        if self.frontier >= chain.start:
            require(
                self.frontier in chain.prefixes, f"node {node} lacks what is committed up to {self.frontier}"
            )
            self._agree(node, self.frontier, chain.prefixes[self.frontier])

    def _agree(self, node: NodeId, position: Position, prefix: int) -> None:
        recorded = self._prefixes.get(position)
        require(recorded == prefix, f"node {node} has another log before the committed {position}")


class Acknowledged:
    """The records that were acknowledged to producers."""

    def __init__(self) -> None:
        self.payloads: dict[int, str] = {}
        self.high = 0

    def acknowledge(self, base_offset: int, next_offset: int, payload: str) -> None:
        require(self.payloads.setdefault(base_offset, payload) == payload, f"two records at {base_offset}")
        self.high = max(self.high, next_offset)

    def read(self, node: NodeId, offset: int, acknowledged_before: int) -> None:
        """Check that a linearizable read covers every record acknowledged before the read began."""
        require(
            offset >= acknowledged_before,
            f"node {node} reads up to {offset}; {acknowledged_before} was acknowledged before",
        )


class Chain:
    """One replica's log as prefix hashes by position."""

    def __init__(self, start: Position, prefix: int) -> None:
        self.start = start
        self.positions = [start]
        self.prefixes = {start: prefix}

    @property
    def end(self) -> Position:
        return self.positions[-1]

    def append(self, position: Position, entry: object) -> int:
        prefix = hash((self.prefixes[self.end], entry))
        self.positions.append(position)
        self.prefixes[position] = prefix
        return prefix

    def cut(self, end: Position) -> None:
        while self.positions[-1] > end:
            del self.prefixes[self.positions.pop()]
        require(self.end == end, f"cut at {end}, which is no place in the log")

    def between(self, after: Position, upto: Position) -> list[Position]:
        positions_between = []
        for position in reversed(self.positions):
            if position <= after:
                break
            if position <= upto:
                positions_between.append(position)
        return positions_between[::-1]
