"""The sentences that say what has happened."""

import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from itertools import count
from typing import NamedTuple

from pabal._console.markup.parts import Tone
from pabal._partitioning.key_counts import key_text

__all__ = ["THREAD_NAME", "Event", "News", "as_own_thread", "partitions_text", "spoken"]

THREAD_NAME = "pabal-live"  # Of all threads of a picture.
_MOST_KEPT = 40


class Event(NamedTuple):
    """One sentence. Later ones have higher numbers."""

    number: int
    tone: Tone
    text: str


class News:
    """The latest events, newest first. Any thread may add one."""

    def __init__(self, on_change: Callable[[], None]) -> None:
        self.latest: tuple[Event, ...] = ()
        self.note_change = on_change  # Also for changes that need no sentence.
        self._numbers = count()
        self._lock = threading.Lock()

    def reserve(self) -> int:
        """Return the number for a click, whose effects may be noticed before it has finished."""
        return next(self._numbers)

    def add(self, tone: Tone, text: str, number: int | None = None) -> None:
        """Note an event."""
        with self._lock:
            event = Event(self.reserve() if number is None else number, tone, text)
            self.latest = tuple(sorted([event, *self.latest], reverse=True)[:_MOST_KEPT])
        self.note_change()


@contextmanager
def as_own_thread() -> Iterator[None]:
    """Name this thread like those of a picture, whose warnings appear below no cell."""
    thread = threading.current_thread()
    thread.name, name = THREAD_NAME, thread.name
    try:
        yield
    finally:
        thread.name = name


def spoken(key: str) -> str:
    """Return what a sentence calls the record with this `key_text`."""
    return "a record without a key" if key == key_text(None) else key


def partitions_text(partitions: Iterable[int]) -> str:
    """Return partitions as a part of a sentence.

    Examples
    --------
    >>> partitions_text([2]), partitions_text([2, 0, 1]), partitions_text([])
    ('partition 2', 'partitions 0, 1 and 2', 'no partition')
    """
    numbers = [str(partition) for partition in sorted(partitions)]
    if len(numbers) < 2:
        return f"partition {numbers[0]}" if numbers else "no partition"
    return f"partitions {', '.join(numbers[:-1])} and {numbers[-1]}"
