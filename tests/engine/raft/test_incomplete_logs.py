"""Elections and commits with lost or unverified logs (ADR 54), and the checks of batches read from a compacted log."""

import struct
from itertools import combinations, product
from random import Random

import pytest

from engine.model.ids import NodeId
from engine.raft import codec
from engine.raft.batches import find_mismatch, split, starting_at
from engine.raft.core import RaftCore
from engine.raft.entries import Position, Run
from engine.raft.integrity import Integrity
from engine.raft.log_view import LogView
from engine.raft.messages import AppendRequest, VoteRequest, VoteResponse
from engine.raft.quorum import elects
from engine.raft.ready import Role
from engine.wire.batch_header import parse_header
from engine.wire.empty_batches import empty_batches
from engine.wire.records import build_batch
from tests.engine.raft.group import CONFIG, Group, log_of

TERM = 3
LOST = (Integrity.LEARNING, Integrity.UNTRUSTED)
RESTRICTED = (Integrity.UNVERIFIED, *LOST)


def restart(group, number, trust, log=None):
    """Restart a replica with `log`. A lost replica forgets its term and vote, and by default its whole log."""
    node, is_lost = group.nodes[number], trust in LOST
    node.core = RaftCore(
        NodeId(number),
        config=CONFIG,
        clock=node.clock,
        random_below=lambda limit: min(number, limit - 1),
        log=log or (LogView(group.configuration) if is_lost else node.core.log),
        term=-1 if is_lost else node.core.term,
        vote=None if is_lost else node.core.vote,
        integrity=trust,
    )
    for other in group.nodes:
        if other != number:
            group[other].peer_down(NodeId(number))
            group[other].peer_up(NodeId(number))
        group.drain(other)
    return node.core


def serve_reads(group, number):
    """Complete a leader's disk reads for its followers, with one byte per record."""
    node = group.nodes[number]
    requests = [request for ready in node.readies for request in ready.reads]
    node.readies.clear()
    for request in requests:
        _, term = node.core.log.position_at(request.upto)
        data = Run(request.offset, request.upto, term, request.upto - request.offset)
        node.core.read_done(request.peer, request.offset, data)
    group.drain(number)


def run(group, ticks=100):
    for _ in range(ticks):
        for number in group.nodes:
            group.tick(number)
            serve_reads(group, number)
        group.deliver()


def leaders(group):
    return [number for number in group.nodes if group[number].role is Role.LEADER]


def commit(group, leader, width=5):
    group.propose(leader, width)
    group.deliver()
    assert group[leader].commit == group[leader].log.end


def replicated(*arguments, **options):
    """Return a group in which node 1 leads and every member has five committed records."""
    group = Group(*arguments, **options)
    group.elect(1)
    commit(group, 1)
    run(group, 4)
    return group


def refill(group, leader, number):
    position = group[leader].refill(NodeId(number), 1)
    group[number].refilled_at(group[leader].term, position)
    group.drain(leader)
    run(group, 6)


# --- quorum.elects


def outcomes(count):
    """Yield (voters, support) for every combination of absent, complete, unverified and lost voters."""
    voters = [NodeId(number) for number in range(count)]
    for states in product((None, *Integrity), repeat=count):
        yield voters, {voter: trust for voter, trust in zip(voters, states, strict=True) if trust is not None}


@pytest.mark.parametrize("count", range(1, 6))
def test_an_electorate_has_a_reliable_member_of_every_majority(count):
    for voters, support in outcomes(count):
        if elects(voters, support):
            assert 2 * len(support) > count
            unreliable = LOST if len(support) == count else RESTRICTED
            reliable = {voter for voter, trust in support.items() if trust not in unreliable}
            assert all(
                reliable.intersection(majority_set) for majority_set in combinations(voters, count // 2 + 1)
            ), support


@pytest.mark.parametrize("count", range(1, 6))
def test_a_complete_majority_or_all_voters_without_a_lost_log_elect(count):
    for voters, support in outcomes(count):
        states = list(support.values())
        if 2 * states.count(Integrity.COMPLETE) > count or (
            len(states) == count and not set(LOST) & set(states)
        ):
            assert elects(voters, support), support


@pytest.mark.parametrize("count", range(1, 6))
def test_a_complete_vote_never_undoes_an_election(count):
    """`Votes.lost` relies on this when it assumes that outstanding votes are complete."""
    for voters, support in outcomes(count):
        if elects(voters, support):
            assert all(elects(voters, support | {voter: Integrity.COMPLETE}) for voter in voters), support


def test_votes_of_non_voters_are_ignored():
    assert not elects([1, 2, 3], dict.fromkeys((1, 4, 5), Integrity.COMPLETE))


# --- restricted votes


def vote_of(trust, *, prevote):
    """Return the response of a voter in term 0 to an up-to-date candidate for term 5."""
    group = replicated()
    voter = restart(group, 2, trust)
    log = group[3].log
    voter.step(
        VoteRequest(
            sender=3, to=2, term=5, last_term=log.last_term, last=log.end, prevote=prevote, transfer=False
        )
    )
    group.drain(2)
    return group.last(VoteResponse)


@pytest.mark.parametrize("prevote", [False, True])
@pytest.mark.parametrize("trust", [Integrity.COMPLETE, Integrity.UNVERIFIED, Integrity.LEARNING])
def test_a_vote_keeps_its_restriction_on_the_wire(trust, prevote):
    response = vote_of(trust, prevote=prevote)
    assert response.restricted is (None if trust is Integrity.COMPLETE else trust)
    frame = struct.pack(codec._FRAME.format, codec.VERSION, 1, 1) + codec.encode(7, response)
    _, messages = codec.decode(memoryview(frame), response.sender, response.to)
    assert [(received.group, received.message) for received in messages] == [(7, response)]


@pytest.mark.parametrize("prevote", [False, True])
@pytest.mark.parametrize("trust", RESTRICTED)
def test_a_restricted_vote_is_encoded_as_a_refusal_in_the_candidates_term(trust, prevote):
    encoded = codec.encode(7, vote_of(trust, prevote=prevote))
    # The released layout and flags, independent of today's decoder.
    kind, group, term, flags, removed_by = struct.unpack(">BQqBi", encoded)
    assert (kind, group, removed_by) == (2, 7, 0)
    assert (bool(flags & 1), bool(flags & 2)) == (False, prevote)
    assert term == (4 if prevote else 5)


# --- lost logs with an even number of voters


def test_the_complete_one_of_two_voters_is_elected_and_refills_the_other():
    group = replicated((1, 2))
    lost = restart(group, 1, Integrity.LEARNING)
    run(group)
    assert leaders(group) == []
    lost.waive([2])
    run(group)
    assert leaders(group) == [2]
    commit(group, 2)
    refill(group, 2, 1)
    assert lost.integrity is Integrity.COMPLETE
    assert lost.commit == group[2].log.end
    assert lost.end_offset == 10


def test_two_lost_voters_elect_no_leader():
    group = replicated((1, 2))
    restart(group, 1, Integrity.LEARNING).waive([2])
    restart(group, 2, Integrity.LEARNING).waive([1])
    run(group)
    assert leaders(group) == []


def test_four_voters_recover_from_one_lost_log():
    group = replicated((1, 2, 3, 4))
    lost = restart(group, 1, Integrity.LEARNING)
    run(group)
    (leader,) = leaders(group)
    commit(group, leader)
    refill(group, leader, 1)
    assert (lost.integrity, lost.commit.offset) == (Integrity.COMPLETE, 10)


def test_two_lost_voters_of_four_do_not_elect_a_lagging_one():
    group = Group((1, 2, 3, 4))
    group.elect(1)
    group.isolate(4)
    commit(group, 1)
    group.isolate(1)
    restart(group, 2, Integrity.LEARNING)
    restart(group, 3, Integrity.LEARNING)
    run(group)
    assert leaders(group) == []


def test_two_lost_voters_of_four_do_not_commit_with_the_leader_alone():
    group = replicated((1, 2, 3, 4))
    group.isolate(4)
    restart(group, 2, Integrity.LEARNING)
    restart(group, 3, Integrity.LEARNING)
    group.propose(1, 5)
    run(group, 6)
    assert group[2].end_offset == group[3].end_offset == 10
    assert group[1].commit.offset == 5


# --- one lost log during a membership change


def change(group, leader, configuration):
    group[leader].propose_configuration(configuration)
    group.drain(leader)
    group.deliver()


def four_to_three():
    group = replicated((1, 2, 3, 4))
    group.isolate(1, 2)
    change(group, 1, group.configuration.removing(NodeId(4)))
    return group, 1, 2


def three_to_four():
    group = replicated((1, 2, 3), (4,))
    group.isolate(1, 4)
    change(group, 1, group.configuration.adding_voter(NodeId(4)))
    group.elect(2)
    return group, 2, 3


def three_to_two():
    group = replicated((1, 2, 3))
    group.isolate(1)
    change(group, 1, group.configuration.removing(NodeId(3)))
    group.elect(3)
    return group, 3, 2


def two_to_three():
    group = replicated((1, 2), (3,))
    group.isolate(2)
    change(group, 1, group.configuration.adding_voter(NodeId(3)))
    commit(group, 1)
    return group, 3, 1


@pytest.mark.parametrize("schedule", [four_to_three, three_to_four, three_to_two, two_to_three])
def test_a_lost_log_during_a_membership_change_elects_no_leader_without_committed_records(schedule):
    group, intact, lost = schedule()
    if group[intact].role is Role.LEADER:
        commit(group, intact)
    assert group[intact].end_offset == group[lost].end_offset == 10
    group.isolate(intact)
    restart(group, lost, Integrity.LEARNING)
    run(group)
    assert [number for number in leaders(group) if group[number].end_offset < 10] == []


@pytest.mark.parametrize("ticks", range(40, 60, 3))
def test_after_an_accepted_loss_the_longest_intact_log_wins(ticks):
    group = Group((1, 2, 3, 4))
    group.elect(2)
    group.isolate(1)
    commit(group, 2)
    group.heal()
    restart(group, 2, Integrity.COMPLETE)
    lost = [restart(group, number, Integrity.UNTRUSTED) for number in (3, 4)]
    run(group, ticks)
    for replica in lost:
        replica.accept_loss(group.configuration, -1)
    while not leaders(group):
        run(group, 1)
    assert leaders(group) == [2]


# --- unverified logs


def truncated(group, end):
    return log_of([(0, end)], group.configuration)


def test_an_unverified_voter_does_not_elect_a_lagging_one():
    group = Group()
    group.elect(1)
    group.isolate(3)
    commit(group, 1)
    group.isolate(1)
    restart(group, 2, Integrity.UNVERIFIED, truncated(group, 0))
    run(group)
    assert leaders(group) == []
    group.heal()
    run(group)
    assert [group[number].commit.offset for number in group.nodes] == [5, 5, 5]


@pytest.mark.parametrize("longest", [1, 2, 3])
def test_after_a_power_cut_everywhere_the_longest_log_wins_once_all_voters_are_back(longest):
    group = replicated()
    group.isolate(longest)
    for number in group.nodes:
        restart(group, number, Integrity.UNVERIFIED, truncated(group, 5 if number == longest else number))
    run(group)
    assert leaders(group) == []
    group.heal()
    run(group)
    assert leaders(group) == [longest]
    assert group[longest].integrity is Integrity.COMPLETE
    for number in group.nodes.keys() - {longest}:
        assert group[number].integrity is Integrity.UNVERIFIED
        refill(group, longest, number)
        assert (group[number].integrity, group[number].commit.offset) == (Integrity.COMPLETE, 5)


@pytest.mark.parametrize(("loses_tail", "expected"), [(False, [1]), (True, [])])
def test_the_previous_leader_is_elected_by_an_unverified_voter_unless_it_lost_data(loses_tail, expected):
    group = replicated()
    group.isolate(1)
    group.nodes[1].syncs = False
    group.propose(1, 1)
    if loses_tail:
        group[1].unsynced_data_lost(5, 1)
    group.nodes[1].syncs = True
    group.nodes[1].sync()
    group.tick(1, 30)
    group.deliver()
    assert leaders(group) == []
    group.isolate(3)
    restart(group, 2, Integrity.UNVERIFIED, truncated(group, 2))
    run(group)
    assert leaders(group) == expected


def test_a_learner_with_the_longest_log_does_not_block_unverified_voters():
    group = replicated()
    for number, integrity in ((1, Integrity.UNVERIFIED), (2, Integrity.UNVERIFIED), (3, Integrity.LEARNING)):
        restart(group, number, integrity, truncated(group, number))
    run(group)
    assert leaders(group) == [2]


def test_a_transfer_to_an_unverified_voter_leaves_a_leader():
    group = replicated()
    group.isolate(3)
    restart(group, 2, Integrity.UNVERIFIED)
    run(group, 4)
    group[1].transfer_leadership(NodeId(2))
    group.drain(1)
    run(group)
    assert leaders(group) != []


def test_a_transfer_to_an_unverified_voter_does_not_block_its_refill():
    """The voter ignores the transfer, and a drain repeats it as soon as it has timed out."""
    group = replicated()
    restart(group, 2, Integrity.UNVERIFIED)
    run(group, 4)
    group[1].transfer_leadership(NodeId(2))
    refill(group, 1, 2)
    assert group[2].integrity is Integrity.COMPLETE
    group[1].transfer_leadership(NodeId(2))
    group.drain(1)
    run(group, 4)
    assert leaders(group) == [2]


# --- divergence


def test_a_follower_whose_committed_entries_conflict_is_diverged_and_keeps_them():
    group = replicated()
    group.isolate(3)
    for number in (1, 2):
        restart(group, number, Integrity.LEARNING, truncated(group, 2)).accept_loss(group.configuration, -1)
    run(group, 200)
    (leader,) = leaders(group)
    group.heal()
    run(group, 6)
    assert group[3].integrity is Integrity.UNTRUSTED
    assert group[3].log.end == group[3].commit == Position(5, 1)
    assert group[leader].leading.progress[3].durable <= Position(2, 1)


def test_uncommitted_conflicts_and_repeated_requests_are_no_divergence():
    group = replicated()
    group.isolate(1)
    group.propose(1, 3)
    group.elect(2)
    commit(group, 2, 7)
    group.heal()
    run(group, 6)
    group.wire += [message for message in group.delivered if isinstance(message, AppendRequest)]
    group.deliver()
    assert group[1].commit == group[2].log.end
    assert not any(group[number].lost_log for number in group.nodes)


# --- batches of a compacted log


def contiguous(random):
    """Return adjacent batches that have all their records."""
    batches, offset = [], random.choice((0, 7, 1 << 40))
    for _ in range(random.randint(1, 8)):
        count = random.randint(1, 5)
        batches.append(bytes(build_batch([(b"k", b"v")] * count, base_offset=offset, leader_epoch=TERM)))
        offset += count
    return batches


def compacted(random, batches):
    """Return `batches` with some removed and some replaced by empty ones."""
    kept = []
    for batch in batches:
        header = parse_header(batch)
        kept += random.choice(([], [batch], empty_batches(header.base_offset, header.next_offset, TERM)))
    return kept


def bounds(batches):
    return parse_header(batches[0]).base_offset, parse_header(batches[-1]).next_offset


def mismatch(batches, start, end):
    return find_mismatch(memoryview(b"".join(batches)), start, lambda _: TERM, end=end)


@pytest.mark.parametrize("seed", range(10))
def test_a_gap_is_never_corruption(seed):
    random = Random(seed)
    for _ in range(20):
        batches = contiguous(random)
        assert mismatch(compacted(random, batches), *bounds(batches)) is None


@pytest.mark.parametrize("seed", range(10))
def test_any_corrupt_base_offset_or_term_in_a_contiguous_log_is_located(seed):
    batches = contiguous(Random(seed))
    for index, batch in enumerate(batches):
        header = parse_header(batch)
        flipped = (int.from_bytes(batch[:8], "big") ^ 1 << bit for bit in range(64))
        shifted = ((header.base_offset + delta) % 2**64 for delta in range(-45, 46) if delta)
        variants = [offset.to_bytes(8, "big") + batch[8:] for offset in (*flipped, *shifted)]
        variants.append(batch[:12] + struct.pack(">i", TERM + 1) + batch[16:])
        for corrupt in variants:
            log = [*batches[:index], corrupt, *batches[index + 1 :]]
            assert mismatch(log, *bounds(batches)) == (header.base_offset, header.next_offset, len(batch))


def test_a_read_may_start_inside_an_empty_batch_only():
    assert mismatch(empty_batches(10, 20, TERM), 15, 20) is None
    assert mismatch(empty_batches(10, 15, TERM), 15, 20) is not None
    assert mismatch([build_batch([(b"k", b"v")] * 10, base_offset=10, leader_epoch=TERM)], 15, 20) is not None


@pytest.mark.parametrize("seed", range(10))
def test_starting_at_shortens_an_empty_batch_and_keeps_later_batches_unchanged(seed):
    random = Random(seed)
    original = contiguous(random)
    start, end = bounds(original)
    log = compacted(random, original)
    batches = [(parse_header(batch), memoryview(batch)) for batch in log]
    for offset in range(start, end + 1):
        kept = starting_at(batches, offset)
        later = [batch for header, batch in batches if header.base_offset >= offset]
        shortened = [
            (offset, header.next_offset, 0, TERM)
            for header, _ in batches
            if header.base_offset < offset < header.next_offset and not header.record_count
        ]
        assert [
            (header.base_offset, header.next_offset, header.record_count, header.leader_epoch)
            for header, _ in kept[: len(shortened)]
        ] == shortened
        assert [batch for _, batch in kept[len(shortened) :]] == later
        payload = b"".join(batch for _, batch in kept)
        assert split(memoryview(payload), offset) is not None  # verifies order and checksums
        assert mismatch([payload], offset, end) is None
