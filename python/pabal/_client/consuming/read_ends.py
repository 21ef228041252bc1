"""Where a reader stops, and whether an open transaction hides committed records behind that."""

from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import NamedTuple

from pabal._base.arguments import LOG_END
from pabal._client.consuming.offset_lookups import Partition, list_offsets, settled_ends
from pabal._client.consuming.poller import Poller
from pabal._client.steps import Listen, Steps
from pabal._protocol.partitions import TopicPartition
lazy from pabal._client.requests.counting import has_committed

__all__ = ["ReadEnds", "read_ends"]


class ReadEnds(NamedTuple):
    """The ends of the readable records, and the hidden offsets that have committed records."""

    offsets: dict[Partition, int]
    hidden: dict[Partition, range]

    def check_complete(self, positions: Mapping[Partition, int]) -> None:
        """Raise an error if a reader at these positions would leave out committed records."""
        for (topic, index), span in sorted(self.hidden.items()):
            if positions.get((topic, index), span.stop) < span.stop:
                raise TimeoutError(
                    f"cannot read {topic}-{index} to its end: an open transaction at offset "
                    f"{span.start} hides committed records. Read again when it has ended, or set "
                    "isolation.level to read_uncommitted, which also returns aborted records"
                )


def read_ends(poller: Poller, partitions: Sequence[Partition], limit: float) -> Steps[ReadEnds]:
    """Look up the ends. A transaction that hides committed records gets twice as long to end."""
    written = yield from list_offsets(poller.core, partitions, LOG_END, limit, includes_open=True)
    ends = yield from _ends_before(poller, written, limit)
    return (yield from _ends_before(poller, written, limit)) if ends.hidden else ends


def _ends_before(poller: Poller, written: dict[Partition, int], limit: float) -> Steps[ReadEnds]:
    ends = yield from settled_ends(poller.core, written, limit)
    behind = {one: span for one in written if (span := range(ends[one], written[one]))}
    hidden: dict[Partition, range] = {}

    def look() -> None:
        with closing(poller.new_client(timeout=limit)) as client:
            for one, span in behind.items():
                if has_committed(client.patient(limit), TopicPartition(*one), span):
                    hidden[one] = span

    if behind:
        yield Listen(look)
    return ReadEnds(ends, hidden)
