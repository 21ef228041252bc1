"""Watches a run of a test, to tell whether its producer or its consumer is the application.

To the brokers, a test that checks a producer looks like one that feeds a consumer.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import CodeType, FrameType

__all__ = ["Calls", "watching"]

_LIBRARIES = ("kafka.", "aiokafka.", "pabal.")
_LISTENERS = {"on_partitions_assigned", "on_partitions_revoked", "on_assign", "on_revoke"}
_COMMITS = {"commit", "commit_async"}
_WRITES = {"produce", "send", "send_and_wait", "send_many"}
_READS = {"poll", "consume", "getone", "getmany", "__next__", "__anext__"}
_METHODS = _COMMITS | _WRITES | _READS


class Calls:
    """The calls that code outside of client libraries has made on producers and consumers."""

    def __init__(self) -> None:
        self._manages_offsets = False
        # The stack of the first write and of the first read, the caller first.
        self._writer: list[CodeType] = []
        self._reader: list[CodeType] = []

    def is_consumer_the_application(self, test_file: str) -> bool:
        """Whether it commits or listens to rebalances, or the producer is closer to the test."""
        if self._manages_offsets or not (self._writer and self._reader):
            return self._manages_offsets
        writer, reader = self._writer[0], self._reader[0]
        is_fed = writer.co_filename == test_file and reader.co_filename != test_file
        return is_fed or (writer is not reader and writer in self._reader)

    def watch(self, frame: FrameType, event: str, function: object) -> None:
        """A function for `sys.setprofile`."""
        name = frame.f_code.co_name
        if event == "c_call":
            client, _, method = getattr(function, "__qualname__", "").rpartition(".")
            self._note(client, method, frame)
        elif event == "call" and name in _METHODS and frame.f_back:
            self._note(type(frame.f_locals.get("self")).__name__, name, frame.f_back)
        elif event == "call" and name in _LISTENERS and not _is_of_library(frame):
            self._manages_offsets = True

    def _note(self, client: str, method: str, caller: FrameType) -> None:
        if method not in _METHODS or _is_of_library(caller):
            return
        # pabal's `send` is a function of C that is bound to a capsule.
        if client.endswith(("Producer", "PyCapsule")) and method in _WRITES:
            self._writer = self._writer or _stack(caller)
        elif client.endswith("Consumer") and method in _READS:
            self._reader = self._reader or _stack(caller)
        elif client.endswith("Consumer") and method in _COMMITS:
            self._manages_offsets = True


def _is_of_library(frame: FrameType) -> bool:
    return bool(frame.f_globals.get("__name__", "").startswith(_LIBRARIES))


def _stack(frame: FrameType | None) -> list[CodeType]:
    codes = []
    while frame is not None:
        codes.append(frame.f_code)
        frame = frame.f_back
    return codes


@contextmanager
def watching() -> Iterator[Calls]:
    """The calls within the block, in this thread and in new ones."""
    calls = Calls()
    of_this_thread, of_new_threads = sys.getprofile(), threading.getprofile()
    threading.setprofile(calls.watch)
    sys.setprofile(calls.watch)
    try:
        yield calls
    finally:
        sys.setprofile(of_this_thread)
        threading.setprofile(of_new_threads)
