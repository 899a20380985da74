"""The tuner for transparent huge pages."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison, parse_choices
from rpk.tune.plan import Proposal, Setting
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

DESIRED = "always"


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose `always`, if the kernel supports it."""
    del parameters
    path, text = facts.memory.thp_path, facts.memory.thp
    if path is None or text is None:
        return Proposal(
            unsupported="neither /sys/kernel/mm/transparent_hugepage nor /sys/kernel/mm/redhat_transparent_hugepage exists"
        )
    if DESIRED not in parse_choices(text) and "[" in text:
        return Proposal(unsupported=f"{path} does not support {DESIRED}")
    return Proposal(
        settings=(
            Setting(
                path=path,
                comparison=Comparison.WORD,
                current=text,
                desired=DESIRED,
                why="huge pages reduce TLB misses",
            ),
        )
    )


TUNER = Tuner(
    name="transparent_hugepages",
    key="tune_transparent_hugepages",
    summary="Enable transparent huge pages.",
    what="Sets /sys/kernel/mm/transparent_hugepage/enabled to always.",
    why="2 MiB pages reduce TLB misses in large heaps. Redpanda, which allocates its memory at startup, benefits most.",
    risk="Programs that access memory sparsely use more of it, and memory compaction can cause pauses. A database on the same "
    "host may require the opposite setting.",
    prod="keep",
    plan=plan,
)
