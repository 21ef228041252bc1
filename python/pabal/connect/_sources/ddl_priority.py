"""Ends a snapshot that DDL waits for, because all of the application's queries wait behind that."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from pabal.connect._sources.snapshot_schedule import ALTERED, Postponed

_LOOK_SECONDS = 0.3


@contextmanager
def giving_way(is_awaited: Callable[[], bool], disconnect: Callable[[], object]) -> Iterator[None]:
    """Call ``disconnect`` as soon as the snapshot's lock ``is_awaited``, and raise `Postponed`.

    A thread does this, because the worker may leave the snapshot unread for long.
    """
    is_over, gave_way = threading.Event(), threading.Event()

    def watch() -> None:
        while not (is_over.wait(_LOOK_SECONDS) or gave_way.is_set()):
            with suppress(Exception):  # The source's own thread notices a lost connection.
                if is_awaited():
                    gave_way.set()
                    disconnect()

    thread = threading.Thread(target=watch, name="pabal-snapshot", daemon=True)
    thread.start()
    try:
        yield
    except Exception:
        if not gave_way.is_set():
            raise
    finally:
        is_over.set()
        thread.join()
    if gave_way.is_set():
        raise Postponed(ALTERED)
