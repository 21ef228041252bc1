"""The table of faults that the brokers of a cluster read, in a file that they all map."""

import os
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import IO, Any, Protocol

from pabal import _core
from pabal._base.real_time import is_true_by, monotonic, since_1970
from pabal.cluster._faults.clients import Clients
lazy from pabal.cluster._faults.fault import Fault, Row

__all__ = ["FaultBroker", "FaultTable", "nameless_file"]

_MOST_RECENT = 30


class FaultBroker(Protocol):
    """What faults need of a broker, be it one of `pabal.Cluster` or one in the background."""

    @property
    def id(self) -> int: ...
    @property
    def is_running(self) -> bool: ...
    @property
    def is_paused(self) -> bool: ...


def nameless_file() -> IO[bytes]:
    """An empty file that only this process and its children can open; in memory, if possible."""
    # Without a buffer, because closing one fails if another thread closes it too.
    if hasattr(os, "memfd_create"):
        with suppress(OSError):  # Some sandboxes refuse the call.
            return os.fdopen(os.memfd_create("pabal-faults"), "r+b", buffering=0)
    return tempfile.TemporaryFile(buffering=0)


class FaultTable:
    """The faults of one cluster. Those that the file already has are taken over.

    Attributes
    ----------
    recent : deque of Fault or str
        The latest faults, ended or not, and the calls that had an effect only once.
    history : deque of (float, str)
        When faults were set and ended, in seconds since 1970.
    """

    def __init__(
        self,
        opened: IO[bytes],
        brokers: Callable[[], Sequence[FaultBroker]],
        wake_brokers: Callable[[], None],
    ) -> None:
        self.file = _core.FaultFile(opened.fileno(), str(opened.name))
        self.clients = Clients(self.file)
        self._pid = os.getpid()
        self._brokers = brokers
        self._wake_brokers = wake_brokers  # Makes them read the file again.
        self._lock = threading.RLock()  # A signal handler may close the cluster.
        rows = dict.fromkeys(Row(*row) for row in self.file.faults())
        self._active = [Fault(self.file, row, self._remove) for row in rows]
        self.recent: deque[Fault | str] = deque(self._active, _MOST_RECENT)
        self.history: deque[tuple[float, str]] = deque(maxlen=10_000)

    def active(self) -> list[Fault]:
        """The faults that have not ended, oldest first."""
        return list(self._active)

    def add(
        self, effect: str, text: str, *rows: Mapping[str, Any], explain: Callable[[], str] = str
    ) -> Fault:
        """Set a fault with one or more rows, which have the fields of ``broker::Fault``."""
        with self._lock:
            number = self.file.add(effect, text, [*map(dict, rows)])
            row = Row(number, effect, text, rows[0].get("skip", 0), rows[0].get("times") or -1)
            fault = Fault(self.file, row, self._remove, explain)
            self._active.append(fault)
            self.recent.append(fault)
            self.history.append((since_1970(), text))
        return fault

    def note(self, text: str) -> None:
        """Add a call to `recent` that had its effect through Kafka's protocol."""
        self.recent.append(text)
        self.history.append((since_1970(), text))

    def withdraw(self, fault: Fault) -> None:
        """End a fault for the brokers only."""
        if self._pid == os.getpid():  # A forked child leaves its parent's faults alone.
            self.file.remove(fault.id)
            self._wake_brokers()

    def _remove(self, fault: Fault) -> None:
        with self._lock:
            self._active = [one for one in self._active if one is not fault]
            self.history.append((since_1970(), f"{fault.text} ends"))
        self.withdraw(fault)

    def carry_out(self, effect: str, text: str, row: Mapping[str, Any], timeout: float) -> int:
        """Let each broker that can answer carry out a fault once, and return what it has hit."""
        fault = self.add(effect, text, row)

        def is_confirmed() -> bool:
            # Repeated for a broker that was still starting.
            self._wake_brokers()
            answering = sum(one.is_running and not one.is_paused for one in self._brokers())
            return self.file.confirmed(fault.id) >= answering

        try:
            if not is_true_by(monotonic() + timeout, is_confirmed):
                raise TimeoutError(f"not all brokers have carried out {text} within {timeout:g} s")
        finally:
            fault.end()
        return fault.fired or 0

    def end_all(self, keep: Container[Fault] = ()) -> None:
        """End all other faults, even if the action of one has failed."""
        with ExitStack() as stack:
            if ending := [fault for fault in self.active() if fault not in keep]:
                stack.callback(self.end_all, keep)  # A running action may set further ones.
            for fault in ending:
                stack.callback(fault.end)

    def start_anew(self) -> None:
        """Forget the requests so far, and the faults that have ended."""
        self.file.start_log()
        self.clients.start_anew()
        self.recent = deque(self._active, _MOST_RECENT)
