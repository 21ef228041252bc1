"""The threads and processes that wider fixtures have started, and that may run their services."""

import os
import threading
from collections.abc import Collection, Hashable, Iterator
from contextlib import suppress
from typing import Literal, NamedTuple

lazy import psutil

from pabal._host.forks import fork_server_pid
from pabal._host.watchdog import start_time

__all__ = ["Programs"]


class _Running(NamedTuple):
    threads: set[threading.Thread]
    processes: set[int]  # Of the whole machine, so daemons count too.

    @classmethod
    def now(cls) -> _Running:
        processes: list[int] = []
        with suppress(OSError, IndexError):  # Brokers in threads also run without /proc.
            processes = psutil.pids()
        return cls(set(threading.enumerate()), set(processes))


class Programs:
    """What has started while each wider fixture was set up."""

    def __init__(self) -> None:
        self._first = _Running.now()
        self._before: dict[Hashable, _Running] = {}  # For the fixtures that are being set up.
        self._threads: dict[Hashable, list[threading.Thread]] = {}
        self._processes: dict[Hashable, set[tuple[int, str]]] = {}  # Their ids and start times.

    def begin(self, fixture: Hashable) -> None:
        """Note what runs before a fixture is set up."""
        self._before[fixture] = _Running.now()

    def keep(self, fixture: Hashable) -> None:
        """Note what has started since `begin`, or since the start, except pabal's own threads."""
        before, now = self._before.pop(fixture, self._first), _Running.now()
        threads, processes = now.threads - before.threads, now.processes - before.processes
        # Whoever first needs the fork server starts it, but it forks the processes of tests, too.
        processes.discard(fork_server_pid())
        self._threads[fixture] = [each for each in threads if not each.name.startswith("pabal")]
        self._processes[fixture] = {(process, start_time(process)) for process in processes}

    def drop(self, fixture: Hashable) -> None:
        """Forget a fixture that has ended."""
        for by_fixture in (self._before, self._threads, self._processes):
            by_fixture.pop(fixture, None)

    @property
    def threads(self) -> list[str]:
        """The names of the fixtures' threads that still run."""
        return [
            thread.name for own in self._threads.values() for thread in own if thread.is_alive()
        ]

    def owner_of(
        self, process: int, applications: Collection[int]
    ) -> Literal["fixture", "test"] | None:
        """Return who has started the clients of a process; None if that is unknown.

        ``applications`` are further processes of fixtures.
        """
        for ancestor in _lineage(process):
            if ancestor == os.getpid():
                return None if self.threads else "test"
            identity = (ancestor, start_time(ancestor))
            if ancestor in applications or any(identity in own for own in self._processes.values()):
                return "fixture"
        return None


def _lineage(process: int) -> Iterator[int]:
    """Yield a process and its ancestors, as far as the system shows them."""
    with suppress(psutil.Error):  # It may have just ended.
        while process:
            yield process
            process = psutil.Process(process).ppid()
