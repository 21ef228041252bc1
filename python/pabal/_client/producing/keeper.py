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
from pabal._base.real_time import is_true_by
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
        self.core = core
        self.bootstrap = bootstrap
        self.is_transactional = is_transactional
        self._callbacks = callbacks
        self._process = os.getpid()
        self._is_idle = threading.Event()  # No thread runs `_deliver`.
        self._is_idle.set()
        self._if_dropped = weakref.finalize(lease, self._take_over)
        self._if_dropped.atexit = False
        _kept.add(self)
        ending.register(self, ending.Stage.PRODUCERS, Keeper._end_at_exit)

    def release(self) -> None:
        """Let go of the core, which stops when its last holder does the same."""
        self._if_dropped.detach()
        _kept.discard(self)

    def _take_over(self) -> None:
        if self._process != os.getpid():  # After a fork, the records are the parent's.
            self.release()
            return
        self._leave_failures_to_exit_status()
        left = "" if self.is_transactional or not self.core.outstanding else undelivered(self.core)
        if not (left or self._callbacks.has_started):
            self.release()
            return
        self._is_idle.clear()
        try:
            # Garbage collection may run while this thread holds a lock of `threading`.
            _thread.start_new_thread(self._deliver, ())
        except RuntimeError:
            self._is_idle.set()  # No thread can be started, so this is left to the exit.
        if left:
            way = "use a with block or close() to wait for them"
            message = f"unclosed producer: {left} not delivered yet; {way}"
            warnings.warn(message, ResourceWarning, stacklevel=3)

    def _deliver(self) -> None:
        try:
            with suppress(RuntimeError):  # The exit has stopped the core.
                self._flush(None)
                self._callbacks.catch_up(None)
                self.release()
        finally:
            self._is_idle.set()

    def _end_at_exit(self, _error: BaseException | None) -> None:
        try:
            if self in _kept:
                self._close(ending.time_left())
        finally:  # Python would stop the thread where it is, perhaps with the lock of a stream.
            self._is_idle.wait(ending.BRIEF)

    def _close(self, limit: float) -> None:
        self._leave_failures_to_exit_status()
        try:
            if not self._flush(limit):
                raise lost_at_exit(self.core)
        finally:
            self.release()
            self.core.stop()
            self._callbacks.join()

    def _flush(self, limit: float | None) -> bool:
        """Wait for the deliveries, and log those that failed. Returns false if the time is up."""
        has_ended = self.is_transactional or self.core.flush(limit) is not None
        self.core.outages.warn()
        return has_ended

    def _leave_failures_to_exit_status(self) -> None:
        self.core.is_attended = False
        unreported.watch(self.core.all_sends())


_kept: set[Keeper] = set()


def await_deliveries(is_cluster: Callable[[str], bool], deadline: float) -> None:
    """Flush a cluster's producers, whether open or dropped, but leave them their errors."""
    marks = {}
    for keeper in _kept.copy():
        if is_cluster(keeper.bootstrap) and not keeper.is_transactional:
            with suppress(RuntimeError):  # It was closed meanwhile, or is from before a fork.
                marks[keeper.core] = keeper.core.begin_flush()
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
