"""Follows a topic: waits for new records, also in partitions that are added."""

from collections.abc import Iterator, Mapping
from contextlib import closing

from pabal._base.arguments import INT64
from pabal._base.real_time import monotonic
from pabal._protocol.records import Record
from pabal.tables._search.merging import Room, size_of
from pabal.tables._search.reader import Reader, Window

METADATA_INTERVAL = 2.0  # Seconds between two looks for new partitions and lost leaders.


def follow(
    reader: Reader, starts: Mapping[int, int], room: Room, *, since: int, takes_new_partitions: bool
) -> Iterator[Record | None]:
    """Yield matches as they arrive, until the room is full, and None after each poll.

    The offset ``since`` may lie beyond the end of a log, where no consumer can start.
    """
    known = set(reader.begin_following())
    windows = {one: Window(one, start, INT64) for one, start in starts.items()}
    due = monotonic() + METADATA_INTERVAL
    while readable := [window for one, window in windows.items() if one not in reader.problems]:
        with closing(reader.read(readable)) as polls:
            for sifted, _ in polls:
                for record in (one for run in sifted for one in run.records if one.offset >= since):
                    room.take(size_of(record))
                    yield record
                    if room.is_full():
                        return
                yield None
                if monotonic() < due:
                    continue
                added = set(reader.partitions_if_known()) - known
                due = monotonic() + METADATA_INTERVAL
                if added and takes_new_partitions:
                    known |= added
                    windows.update((one, Window(one, 0, INT64)) for one in added)
                    break
