"""Reports of full disks, as the gossip delivers them."""

from engine.raft.fitness import Unfit


def report_full_disks(node, full, room):
    node.groups.fitness.update({each: {Unfit.DISK_FULL} for each in full})
    node.manager.enforce_replica_space(room)
