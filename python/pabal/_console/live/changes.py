"""Says how a scene differs from the one before it."""

from collections import defaultdict
from collections.abc import Iterator

from pabal._base.plurals import counted
from pabal._console.live.news import partitions_text, spoken
from pabal._console.live.scene import GroupState, Scene
from pabal._console.live.sender import Sent
from pabal._console.markup.parts import Tone
from pabal._partitioning.lanes import Lane, Replica

__all__ = ["changes", "lost_records"]

_Change = tuple[Tone, str]
_OUTAGES = {"down": "is down", "paused": "is paused", "silent": "does not answer"}
_SHORTAGE = "New records of {} wait, because of min.insync.replicas"


def changes(before: Scene, after: Scene) -> Iterator[_Change]:
    """Yield a sentence for each kind of change, the most important last."""
    for broker, outage in after.brokers.items():
        was = before.brokers.get(broker, outage)
        if (was, outage) == ("down", "silent"):
            continue  # It is starting.
        if outage != was and outage in _OUTAGES:
            yield "bad", f"Broker {broker} {_OUTAGES[outage]}."
        elif was in _OUTAGES and outage not in _OUTAGES:
            yield "good", f"Broker {broker} is back."
    earlier = {lane.partition: lane for lane in before.lanes}
    partitions: dict[_Change, list[int]] = defaultdict(list)
    for lane in after.lanes:
        if old := earlier.get(lane.partition):
            for change in _of_lane(old, lane):
                partitions[change].append(lane.partition)
            if (shortage := after.shortage(lane)) and shortage != before.shortage(old):
                partitions["bad", f"{_SHORTAGE}: {shortage}."].append(lane.partition)
    for (tone, text), indexes in sorted(partitions.items(), key=lambda item: "lead" in item[0][1]):
        yield tone, text.format(partitions_text(indexes))
    groups = {group.id: group for group in before.groups}
    for group in after.groups:
        yield from _of_group(groups.get(group.id, group), group)
    for (broker, partition), replica in after.last_seen.items():
        if count := _dropped(before.last_seen.get((broker, partition), replica), replica):
            records = f"{counted(count, 'record')} of partition {partition}"
            yield "warn", f"Broker {broker} has dropped {records} that the leader does not have."


def lost_records(scene: Scene) -> Iterator[tuple[Sent, str]]:
    """Yield each acknowledged record that the leader lacks, with a sentence."""
    leaders = {lane.partition: lane.leader for lane in scene.lanes}
    for sent in scene.sent:
        leader = leaders.get(sent.partition)
        if sent.state != "acknowledged" or leader is None or leader.end is None:
            continue
        is_replaced = leader.timestamps.get(sent.offset, sent.timestamp) != sent.timestamp
        if sent.offset >= leader.end or is_replaced:
            text = (
                f"Lost: {spoken(sent.key)} was acknowledged with acks={sent.acks}, but broker "
                f"{leader.broker}, the new leader of partition {sent.partition}, never got it."
            )
            yield sent, text


def _of_lane(old: Lane, new: Lane) -> Iterator[_Change]:
    was_in_sync = {replica.broker: replica.is_in_sync for replica in old.replicas}
    if new.leader is None:
        if old.leader is not None:
            yield "bad", "There is no leader for {}: nothing can be written or read there."
        return
    for replica in new.replicas:
        if replica.is_in_sync != was_in_sync.get(replica.broker, False) and not replica.is_leader:
            if replica.is_in_sync:
                yield "good", f"Broker {replica.broker} is in sync in {{}}."
            else:
                yield "warn", f"Broker {replica.broker} has left the in-sync replicas of {{}}."
    if old.leader is None or old.leader.broker != new.leader.broker:
        yield "info", f"Broker {new.leader.broker} now leads {{}}."


def _of_group(old: GroupState, new: GroupState) -> Iterator[_Change]:
    is_settled = not new.is_rebalancing
    if is_settled and (old.is_rebalancing or old.assignments != new.assignments):
        shares = [f"{name} has {partitions_text(own)}" for name, own in new.assignments.items()]
        text = "; ".join(shares[:6]) + ("; and so on" if shares[6:] else "")
        yield "info", f"Rebalance in {new.id}: {text or 'no member is left'}."


def _dropped(old: Replica, new: Replica) -> int:
    """Counts the records that were replaced or cut from the end, unlike those that expired."""
    return sum(
        offset >= (new.end or 0) or new.timestamps.get(offset, timestamp) != timestamp
        for offset, timestamp in old.timestamps.items()
    )
