"""Watches a run of a test, to learn which code calls its producers and consumers.

To the brokers, a test that checks a producer looks like one that feeds a consumer.
"""

from __future__ import annotations

import re
import sys
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import NamedTuple

__all__ = ["Caller", "Calls"]

_LIBRARIES = ("kafka.", "aiokafka.", "confluent_kafka.", "pabal.", "asyncio.", "concurrent.")
_FRAMEWORKS = ("faststream.", "quixstreams.", "faust.")  # Tests call clients through these, too.
_LISTENERS = {"on_partitions_assigned", "on_partitions_revoked", "on_assign", "on_revoke"}
_COMMITS = {"commit", "commit_async", "store_offsets"}
_WRITES = {"produce", "send", "send_and_wait", "send_many", "send_batch", "produce_batch"}
_READS = {"poll", "consume", "read", "getone", "getmany", "__iter__", "__next__", "__anext__"}
# These also reveal a caller that leaves the other calls to a task or an executor.
_BEGINNINGS = {"start", "__aenter__", "subscribe", "assign"}
_METHODS = _COMMITS | _WRITES | _READS | _BEGINNINGS | {"commit_transaction"}
_TEST_MODULE = re.compile(
    r"(^|_)(conftest|test\w*|helpers?|support|fixtures|harness|utils?|common)($|_)"
)
_TEST_FUNCTION = re.compile(
    r"_?((feed|seed|fill|given|check|assert|expect)(_\w+)?|(read|drain|collect|write)"
    r"(_(all|back|topic|values|records|messages|input|output))?)"
)


class Caller(NamedTuple):
    """A function that uses a client. The higher its ``closeness``, the more it is like a test."""

    file: str
    closeness: int

    @property
    def is_test_code(self) -> bool:
        """Whether more speaks for that than the folder of its file."""
        return self.closeness > 1


class Calls:
    """The functions outside of client libraries that use clients, in the order of their first call.

    Attributes
    ----------
    writers, readers : dict of (str, int) to Caller
        Those of this process, by file and first line.
    commits, listens : bool
        Whether any of them commits by hand, or listens to rebalances.
    """

    def __init__(self, test_file: Path) -> None:
        self._test_file = test_file
        self.writers: dict[tuple[str, int], Caller] = {}
        self.readers: dict[tuple[str, int], Caller] = {}
        self.commits = self.listens = False
        self._test_thread = threading.get_ident()
        self._in_foreground: list[bool] = []  # For each commit of a transaction.

    @property
    def transacts(self) -> bool:
        """Whether this process commits transactions."""
        return bool(self._in_foreground)

    @property
    def transacts_in_foreground(self) -> bool:
        """Whether only the test's thread or task commits transactions, and gets their errors."""
        return self.transacts and all(self._in_foreground)

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Note the calls within the block, in this thread and in new ones."""
        of_this_thread, of_new_threads = sys.getprofile(), threading.getprofile()
        threading.setprofile(self._watch)
        sys.setprofile(self._watch)
        try:
            yield
        finally:
            sys.setprofile(of_this_thread)
            threading.setprofile(of_new_threads)

    def _watch(self, frame: FrameType, event: str, function: object) -> None:
        name = frame.f_code.co_name
        if event == "c_call":
            client, _, method = getattr(function, "__qualname__", "").rpartition(".")
            self._note(client, method, frame)
        elif event == "call" and name in _METHODS and frame.f_back and _is_of_library(frame):
            client_object, caller = frame.f_locals.get("self"), frame.f_back
            while caller.f_back and _is_decorator(caller, client_object):
                caller = caller.f_back
            self._note(type(client_object).__name__, name, caller)
        elif event == "call" and name in _LISTENERS and not _is_of_library(frame):
            self.listens = True

    def _note(self, client: str, method: str, frame: FrameType) -> None:
        if method == "commit_transaction":
            is_test_thread = threading.get_ident() == self._test_thread
            self._in_foreground.append(is_test_thread and not _is_in_side_task(frame))
            return
        if method not in _METHODS or _is_of_library(frame):
            return
        # pabal's `send` is a function of C that is bound to a capsule.
        if client.endswith("Producer") or (client, method) == ("PyCapsule", "send"):
            callers = self.writers
        elif client.endswith("Consumer"):
            callers = self.readers
            self.commits |= method in _COMMITS
        else:
            return
        while _acts_for_its_caller(frame) and frame.f_back:
            frame = frame.f_back
        file, line = frame.f_code.co_filename, frame.f_code.co_firstlineno
        if (file, line) not in callers:
            callers[file, line] = Caller(file, self._closeness(frame))

    def _closeness(self, frame: FrameType) -> int:
        file = Path(frame.f_code.co_filename)
        is_near = file.parent == self._test_file.parent or any(
            folder.name in ("test", "tests") and folder in file.parents
            for folder in self._test_file.parents
        )
        if file == self._test_file:
            closeness = 3  # A small application may be there, too.
        elif "pytest" in frame.f_globals or (is_near and _TEST_MODULE.search(file.stem)):
            closeness = 5
        else:
            closeness = int(is_near)
        has_cluster = any(
            type(one).__name__ in ("Cluster", "Topic") and type(one).__module__.startswith("pabal")
            for one in list(frame.f_locals.values())
        )
        has_usual_name = is_near and bool(_TEST_FUNCTION.fullmatch(frame.f_code.co_name))
        return closeness + 3 * has_cluster + has_usual_name


def _is_in_side_task(frame: FrameType) -> bool:
    """Whether a frame runs in an event loop, but not in the task for which the loop was started."""
    import asyncio  # Slow to import, and every cluster imports this module.

    try:
        task = asyncio.current_task()
    except RuntimeError:  # No loop runs.
        return False
    return not any(
        one.f_code.co_name == "run_until_complete" and one.f_locals.get("future") is task
        for one, _ in traceback.walk_stack(frame)
    )


def _is_decorator(frame: FrameType, client: object) -> bool:
    """Whether a frame works on a client without being one of its methods."""
    is_method = hasattr(type(client), frame.f_code.co_name)
    return _is_of_library(frame) and frame.f_locals.get("self") is client and not is_method


def _acts_for_its_caller(frame: FrameType) -> bool:
    is_comprehension = frame.f_code.co_name.endswith(("comp>", "expr>"))
    return is_comprehension or bool(frame.f_globals.get("__name__", "").startswith(_FRAMEWORKS))


def _is_of_library(frame: FrameType) -> bool:
    return bool(frame.f_globals.get("__name__", "").startswith(_LIBRARIES))
