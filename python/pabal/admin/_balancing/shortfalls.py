"""Says which goals a plan misses, so that no cluster is called balanced that is not."""

from collections import Counter
from collections.abc import Collection, Iterator

from pabal._base.display import size_text
from pabal.admin._balancing.placement import FULLEST, Placement
from pabal.admin._balancing.state import CORDON, BrokerState

__all__ = ["notes_of", "some", "warnings_of"]

_NAMES_SHOWN = 5
_NOTICEABLE_BYTES = 100 << 20
_MOVE_BETWEEN_DISKS = (
    "balancing does not move replicas between the disks of a broker, so use "
    "pabal kafka-reassign-partitions with log_dirs"
)


def some(names: Collection[object]) -> str:
    """List the first few names."""
    shown = ", ".join(map(str, list(names)[:_NAMES_SHOWN]))
    return shown + (f" and {len(names) - _NAMES_SHOWN} more" if len(names) > _NAMES_SHOWN else "")


def warnings_of(placement: Placement, leaving: Collection[int]) -> Iterator[str]:
    """What the user has to mend before the cluster can be balanced."""
    brokers = placement.state.brokers.values()
    staying = [one for one in brokers if one.id not in leaving]
    if down := [one.id for one in staying if not one.is_up]:
        yield f"the partitions of brokers that are down stay, unless you remove these: {some(down)}"
    if placement.stuck:
        names = sorted(f"{topic}-{index}" for topic, index in placement.stuck)
        yield f"partitions without a leader stay where they are: {some(names)}"
    if cordoned := [
        one.id for one in staying if one.is_cordoned and placement.tally.totals[one.id]
    ]:
        yield f"the partitions of cordoned brokers stay, unless you remove these: {some(cordoned)}"
    racks = len({one.rack for one in brokers if one.rack})
    crowded = Counter(
        name.topic
        for name, replicas in placement.replicas.items()
        if name.topic not in placement.left_out
        and len({placement.racks[one] for one in replicas}) < min(racks, len(replicas))
    )
    if crowded:
        yield f"too few racks are left to spread these topics as far as before: {some(crowded)}"
    if full := [one.id for one in staying if placement.room(one.id) < 0]:
        yield f"the disks of these brokers will be more than {FULLEST:.0%} full: {some(full)}"
    for broker in staying:
        yield from _of_disks(placement, broker)


def _of_disks(placement: Placement, broker: BrokerState) -> Iterator[str]:
    for one in broker.directories:
        if one.has_failed:
            yield f"disk {one.path} of broker {broker.id} has failed, and gets no replicas"
    usable = [one for one in broker.directories if not (one.has_failed or one.is_cordoned)]
    if not usable:
        return
    by_count = sorted(usable, key=lambda one: one.replica_count)
    least, most = by_count[0], by_count[-1]
    # A broker puts each new replica into the directory with the fewest.
    gained = placement.tally.totals[broker.id] - sum(
        one.replica_count for one in broker.directories
    )
    if most.replica_count + min(gained, 0) > 2 * (least.replica_count + max(gained, 0)) + 1:
        yield (
            f"broker {broker.id} has {most.replica_count} replicas on disk {most.path} and "
            f"{least.replica_count} on {least.path}: {_MOVE_BETWEEN_DISKS}"
        )
    elif 0 < len(full := [one.path for one in usable if one.used_share > FULLEST]) < len(usable):
        yield (
            f"disk {full[0]} of broker {broker.id} is more than {FULLEST:.0%} full: "
            f"{_MOVE_BETWEEN_DISKS}"
        )


def notes_of(placement: Placement, leaving: Collection[int]) -> Iterator[str]:
    """What stays uneven because the user has chosen it, or because no move helps."""
    for one in placement.state.brokers.values():
        if one.is_cordoned and one.id not in leaving and not placement.tally.totals[one.id]:
            yield (
                f"broker {one.id} is cordoned, so it stays empty; to use it again, run "
                f"pabal config unset broker {one.id} {CORDON}"
            )
    if placement.left_out:
        yield f"these topics are not balanced by this plan: {some(sorted(placement.left_out))}"
        return
    if not placement.receivers:
        return
    counts, sizes = placement.tally.totals, placement.bytes
    least, most = (pick(placement.receivers, key=counts.__getitem__) for pick in (min, max))
    if counts[most] - counts[least] > 1:
        yield (
            f"broker {most} will have {counts[most]} replicas and broker {least} only "
            f"{counts[least]}: racks, disks or partitions that cannot move allow no better"
        )
        return
    least, most = (pick(placement.receivers, key=sizes.__getitem__) for pick in (min, max))
    if sizes[most] > 2 * sizes[least] + _NOTICEABLE_BYTES:
        yield (
            f"broker {most} will hold {size_text(sizes[most])} and broker {least} only "
            f"{size_text(sizes[least])}: no swap of replicas evens that out"
        )
