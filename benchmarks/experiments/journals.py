"""The copies of the service, and what their journals say."""

import json
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from benchmarks.experiments import service


class Copy:
    """A process of the service. It waits for `start`, so that its imports take no measured time."""

    def __init__(self, servers: str, topic: str, journal: Path) -> None:
        self._journal = journal
        self._killed: float | None = None
        command = [sys.executable, service.__file__, servers, topic, str(journal)]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._process.stdout
        self._process.stdout.readline()

    def start(self) -> None:
        """Lets its consumers subscribe."""
        assert self._process.stdin
        self._process.stdin.write(b"\n")
        self._process.stdin.flush()

    def stop(self) -> None:
        """Lets its consumers commit and leave, and waits for that."""
        self._process.communicate()

    def kill(self) -> None:
        """Ends it with SIGKILL, unless it has ended."""
        if self._process.poll() is None:
            self._killed = time.monotonic()
            self._process.kill()
            self._process.communicate()

    def entries(self, protocol: str) -> list[list[Any]]:
        """Returns the time, kind and details of what has happened to one of its consumers."""
        lines = self._journal.read_text(encoding="utf-8").split("\n")[:-1]
        found = [[at, *rest] for at, own, *rest in map(json.loads, lines) if own == protocol]
        return found if self._killed is None else [*found, [self._killed, "killed"]]


class Journals:
    """What all copies have noted for one group protocol.

    Attributes
    ----------
    owned : list of set
        The partitions that each copy has now.
    delays : dict of int to list of float
        For each record's number, the seconds from its sending to each time that it was processed.
    """

    def __init__(self, copies: Iterable[Copy], protocol: str) -> None:
        self.owned: list[set[int]] = []
        self.delays: dict[int, list[float]] = defaultdict(list)
        self._changes: dict[int, list[tuple[float, int]]] = defaultdict(list)
        for copy in copies:
            owned: set[int] = set()
            for at, kind, *details in copy.entries(protocol):
                if kind == "record":
                    self.delays[details[0]].append(at - details[1])
                    continue
                after = set() if kind == "killed" else owned - set(details[0])
                after |= set(details[0]) if kind == "assigned" else set()
                for partition in owned ^ after:
                    self._changes[partition].append((at, 1 if partition in after else -1))
                owned = after
            self.owned.append(owned)

    def gaps(self, partitions: Iterable[int], begin: float, end: float) -> list[float]:
        """Returns the lengths of the stretches in which one of these partitions had no reader."""
        found = []
        for partition in partitions:
            readers, since = 0, begin
            for at, change in [*sorted(self._changes[partition]), (end, 0)]:
                if readers == 0 and (length := min(at, end) - max(since, begin)) > 0:
                    found.append(length)
                readers, since = readers + change, at
        return found
