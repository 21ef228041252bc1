"""What the console watches of a cluster, and how often."""

from collections import deque
from functools import partial

from pabal._base import real_time
from pabal._console.readings.changes import Changes
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import Reading, subject
from pabal._health.dead_letters import DeadLetters, read_dead_letters
from pabal._health.disks import Disks, read_disks
from pabal._health.groups import read_groups
from pabal._health.lag import Groups
from pabal._health.layout import Layout, read_layout
from pabal._health.offsets import Offsets, read_offsets
from pabal._health.settings import Settings, read_settings
from pabal._health.transactions import Transactions, read_transactions
from pabal._protocol.partitions import TopicPartition

__all__ = [
    "cluster_time",
    "dead_letters",
    "disks",
    "groups",
    "layout",
    "offsets",
    "rates",
    "settings",
    "transactions",
]

_WAIT_SECONDS = 3.0  # For a silent broker, where the figures of the others should stay live.
_RATE_SECONDS = 10.0


class _Earlier:
    """The readings that later ones build on."""

    def __init__(self, _: Source) -> None:
        self.groups: Groups | None = None
        self.offsets: deque[Offsets] = deque()


def cluster_time(source: Source) -> float:
    """Return the brokers' seconds since 1970; the clock of a `pabal.Cluster` can be ahead."""
    return source.cluster.clock.timestamp() / 1000 if source.cluster else real_time.since_1970()


@subject(every=1.0)
def layout(reading: Reading) -> Layout:
    """The brokers, and where the replicas are."""
    now = read_layout(reading.admin, TIMEOUT)
    reading.source.kept(Changes).compare(now)
    return now


@subject(every=2.0)
def offsets(reading: Reading) -> Offsets:
    """Where the log of each partition starts and ends."""
    return read_offsets(reading.admin, reading.need(layout), _WAIT_SECONDS)


@subject(every=1.0)
def rates(reading: Reading) -> dict[TopicPartition, float]:
    """Offsets per second in the last ten seconds. A partition needs two readings to have a rate."""
    earlier, now = reading.source.kept(_Earlier).offsets, reading.need(offsets)
    if not earlier or earlier[-1] is not now:
        earlier.append(now)
    while len(earlier) > 2 and now.time - earlier[0].time > _RATE_SECONDS:
        earlier.popleft()
    if now.time - earlier[0].time > 6 * _RATE_SECONDS:  # Nobody was looking.
        earlier.popleft()
    then, seconds = earlier[0].spans, now.time - earlier[0].time
    return {
        place: (span.end - then[place].end) / seconds
        for place, span in now.spans.items()
        if seconds > 0 and place in then and span.end >= then[place].end
    }


@subject(every=2.0)
def groups(reading: Reading) -> Groups:
    """All groups with their members, their lag and its history."""
    earlier = reading.source.kept(_Earlier)
    clock = partial(cluster_time, reading.source)
    earlier.groups = read_groups(
        reading.admin, reading.need(layout), _WAIT_SECONDS, earlier.groups, clock=clock
    )
    return earlier.groups


@subject(every=5.0)
def transactions(reading: Reading) -> Transactions:
    """The open transactions."""
    clock = partial(cluster_time, reading.source)
    return read_transactions(reading.admin, reading.need(layout), _WAIT_SECONDS, clock=clock)


@subject(every=5.0)
def dead_letters(reading: Reading) -> DeadLetters:
    """The dead letters that have not been sent back."""
    known = reading.need(layout), reading.need(groups)
    found = read_dead_letters(reading.admin, *known, _WAIT_SECONDS, reading.last.value)
    reading.fetched_bytes = found.read_bytes
    return found


@subject(every=10.0)
def disks(reading: Reading) -> Disks:
    """The log directories, and the sizes of the replicas."""
    return read_disks(reading.admin, reading.need(layout), TIMEOUT / 2)


@subject(every=10.0)
def settings(reading: Reading) -> Settings:
    """Retention, throttles, and the problems of links."""
    return read_settings(reading.admin, reading.need(layout), TIMEOUT / 2)
