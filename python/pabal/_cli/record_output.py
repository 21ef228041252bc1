"""Prints the records of a poll, so that a group commits only those that were written."""

import sys
from collections.abc import Iterable, Sequence

from pabal._client.consuming.consumer import Consumer, Record, poller_of
from pabal._client.consuming.holders import POLLS

__all__ = ["print_bytes", "print_polled"]


def print_bytes(data: bytes) -> None:
    """Print all of the data, of which an unbuffered output may take only a part at a time."""
    rest = memoryview(data)
    while rest:
        rest = rest[sys.stdout.buffer.write(rest) :]
    sys.stdout.buffer.flush()


def print_polled(consumer: Consumer, records: Sequence[Record], texts: Iterable[bytes]) -> None:
    """Print the text of each record. If the texts end early, the other records stay unread."""
    out, core, printed = sys.stdout.buffer, poller_of(consumer).core, 0

    def finish_printed() -> None:
        for record in records[printed:]:
            core.rewind((record.topic, record.partition), record.offset)
        out.flush()  # If this fails, the whole batch stays unfinished.
        core.finish(POLLS.number, {})

    try:
        for text in texts:
            out.write(text)
            printed += 1
        finish_printed()
    except BaseException:  # Not `finally`, because a signal may interrupt the first call.
        finish_printed()
        raise
