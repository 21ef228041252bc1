"""Takes the brokers that a test added out of its cluster, and restores the voters."""

from collections.abc import Collection

from pabal._client import requests
from pabal.cluster._cluster import Cluster, parts_of
from pabal.cluster._resizing import discard
from pabal.errors import PabalError

__all__ = ["restore_membership", "voters_of"]


def voters_of(cluster: Cluster) -> set[int]:
    """The ids of the voters of the metadata quorum."""
    return {broker.id for broker in cluster.controllers()}


def restore_membership(cluster: Cluster, brokers: Collection[int], voters: Collection[int]) -> bool:
    """Leave the cluster with these brokers and voters; returns whether it had others."""
    if gone := set(brokers) - {broker.id for broker in cluster.brokers}:
        raise PabalError(f"broker {min(gone)} was removed")
    now = voters_of(cluster)
    for voter in sorted(set(voters) - now):
        cluster.add_controller(voter)
    for voter in sorted(now.difference(voters)):
        cluster.remove_controller(voter)
    if leaving := [broker for broker in cluster.brokers if broker.id not in brokers]:
        _move_replicas(cluster, sorted(brokers))
        discard(parts_of(cluster), leaving)
    return bool(leaving) or now != set(voters)


def _move_replicas(cluster: Cluster, staying: list[int]) -> None:
    """Move all replicas to these brokers. A partition keeps as many as they can hold."""
    plan = {}
    for topic in requests.topics.describe_all(parts_of(cluster).admin()):
        for index, replicas in enumerate(one.replicas for one in topic.partitions):
            kept = [one for one in replicas if one in staying]
            if len(kept) < len(replicas):
                others = [one for one in staying if one not in kept]
                plan[topic.name, index] = (kept + others)[: len(replicas)]
    if plan:
        with cluster.admin() as admin:
            admin.alter_partition_reassignments(plan)
            cluster.wait_until(lambda: not admin.list_partition_reassignments(), what="the move")
