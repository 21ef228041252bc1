"""Keeps a producer's core until it is closed, or has delivered what the program left in it."""

import _thread
import os
import threading
import warnings
import weakref
from collections.abc import Callable
from contextlib import suppress

from pabal import _core
from pabal._base.plurals import counted
from pabal._base.real_time import is_true_by, monotonic
from pabal._client.producing import unreported
from pabal._client.producing.callbacks import CallbackThread
from pabal._host import ending

__all__ = ["Keeper", "await_deliveries", "lost_at_exit", "undelivered"]


class Keeper:
    """Takes over a core when nothing that can send has its ``lease`` any more, or at the exit.

    The records of an open transaction are not delivered, because it will be aborted.
    """

    def __init__(
        self,
        core: _core.Producer,
        lease: _core.Lease,
        callbacks: CallbackThread,
        bootstrap: str,
        *,
        is_transactional: bool,
    ) -> None:
        self.bootstrap = bootstrap
        self.is_transactional = is_transactional
        self._callbacks = callbacks
        self._process = os.getpid()
        self._has_delivered = threading.Event()
        self._if_dropped = weakref.finalize(lease, self._take_over)
        self._if_dropped.atexit = False
        _cores[self] = core
        ending.register(self, ending.Stage.PRODUCERS, Keeper._close_at_exit)

    def release(self) -> None:
        """Let go of the core. If nothing else holds it, it stops and runs its last callbacks."""
        self._if_dropped.detach()
        _cores.pop(self, None)

    def _take_over(self) -> None:
        if self._process != os.getpid() or (core := _cores.get(self)) is None:
            self.release()  # After a fork, the records are the parent's.
        elif core.outstanding and not self.is_transactional:
            way = "use a with block or close() to wait for them"
            message = f"unclosed producer: {undelivered(core)} not delivered yet; {way}"
            self._deliver_in_thread()
            warnings.warn(message, ResourceWarning, stacklevel=3)
        elif self._callbacks.has_started:  # The last ones may need a lock that this thread holds.
            self._deliver_in_thread()
        else:
            _leave_failures_to_status(core)
            self.release()

    def _deliver_in_thread(self) -> None:
        with suppress(RuntimeError):  # No thread can be started, so this is left to the exit.
            # Garbage collection may run while this thread holds a lock of `threading`.
            _thread.start_new_thread(self._deliver, ())
            ending.register(self._has_delivered, ending.Stage.THREADS, _await_at_exit)

    def _deliver(self) -> None:
        try:
            with suppress(KeyError, RuntimeError):  # The exit has closed the core.
                self._flush(_cores[self], None)
                self._callbacks.wait()
                _leave_failures_to_status(_cores[self])
                self.release()
        finally:
            self._has_delivered.set()

    def _close_at_exit(self, _error: BaseException | None) -> None:
        if (core := _cores.get(self)) is None:
            return
        try:
            if not self._flush(core, ending.time_left()):
                raise lost_at_exit(core)
            self._callbacks.catch_up(monotonic() + ending.time_left())
        finally:
            self.release()
            core.stop()
            _leave_failures_to_status(core)

    def _flush(self, core: _core.Producer, limit: float | None) -> bool:
        """Wait for the deliveries, and log those that failed. Returns false if the time is up."""
        core.is_attended = False
        has_ended = self.is_transactional or core.flush(limit) is not None
        core.outages.warn()
        return has_ended


_cores: dict[Keeper, _core.Producer] = {}


def _await_at_exit(has_delivered: threading.Event, _error: BaseException | None) -> None:
    has_delivered.wait(ending.time_left())


def _leave_failures_to_status(core: _core.Producer) -> None:
    if core.counts()["failed_records"]:
        unreported.watch(core.all_sends())


def await_deliveries(is_cluster: Callable[[str], bool], deadline: float) -> None:
    """Flush a cluster's producers, whether open or dropped, but leave them their errors."""
    marks = {}
    for keeper, core in _cores.copy().items():
        if is_cluster(keeper.bootstrap) and not keeper.is_transactional:
            with suppress(RuntimeError):  # It was closed meanwhile, or is from before a fork.
                marks[core] = core.begin_flush()
    is_true_by(deadline, lambda: all(core.has_flushed(mark) for core, mark in marks.items()))


def undelivered(core: _core.Producer) -> str:
    """Describe the records that are on their way, such as "3 records to orders"."""
    count, topics = core.outstanding, core.topics
    where = ", ".join(topics[:3]) + (", ..." if len(topics) > 3 else "")
    return f"{counted(count, 'record')} to {where}"


def lost_at_exit(core: _core.Producer) -> TimeoutError:
    """Return the error for the records that the exit could not deliver in time."""
    lost = core.outages.explain(undelivered(core))
    return TimeoutError(f"not delivered before the interpreter exited: {lost}")
