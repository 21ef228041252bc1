"""Watches a run of a test for calls that only an application makes on its consumer.

Brokers cannot tell a single explicit commit from the one that a consumer makes when it closes.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

__all__ = ["watching_consumers"]

_LIBRARIES = ("kafka.", "aiokafka.", "pabal.")
_LISTENERS = {"on_partitions_assigned", "on_partitions_revoked", "on_assign", "on_revoke"}


def _is_of_library(frame: FrameType | None) -> bool:
    return frame is not None and frame.f_globals.get("__name__", "").startswith(_LIBRARIES)


@contextmanager
def watching_consumers() -> Iterator[threading.Event]:
    """An event that is set if code in the block commits by itself, or listens to rebalances."""
    seen = threading.Event()

    def watch(frame: FrameType, event: str, function: object) -> None:
        name = frame.f_code.co_name
        if event == "c_call":
            is_telling = getattr(function, "__qualname__", "") == "Consumer.commit"
        elif event == "call" and name in ("commit", "commit_async"):
            is_consumer = type(frame.f_locals.get("self")).__name__.endswith("Consumer")
            is_telling = is_consumer and not _is_of_library(frame.f_back)
        else:
            is_telling = event == "call" and name in _LISTENERS and not _is_of_library(frame)
        if is_telling:
            seen.set()

    of_this_thread, of_new_threads = sys.getprofile(), threading.getprofile()
    threading.setprofile(watch)
    sys.setprofile(watch)
    try:
        yield seen
    finally:
        sys.setprofile(of_this_thread)
        threading.setprofile(of_new_threads)
