"""The one way in which services, clients and clusters end, however the program does.

Each of them stops taking work, flushes for a bounded time, commits what is finished, and says what
it could not do. When the process exits, those that are still open end in the order of `Stage`.
"""

from __future__ import annotations

import atexit
import logging
import opcode
import os
import signal
import sys
import threading
import time
import traceback
import warnings
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from enum import IntEnum, auto
from types import FrameType
from typing import Any, TypeVar

from pabal import _core
from pabal._base.loaded import loaded
from pabal._base.real_time import monotonic, time_until
from pabal._host import exit_status
from pabal._host.signals import handled_by

__all__ = [
    "BRIEF",
    "LONGEST",
    "Stage",
    "begin",
    "end_all",
    "has_returned",
    "interrupted_by_sigterm",
    "is_ctrl_c",
    "is_in_exit_handler",
    "limit_after",
    "note",
    "noted_in",
    "register",
    "time_left",
    "unregister",
    "was_interrupted",
]

T = TypeVar("T")

#: The seconds for which one step of ending waits for the brokers.
LONGEST = 5.0
#: The same after Ctrl-C, whose user is waiting.
BRIEF = 2.0


class Stage(IntEnum):
    """The steps of the exit. Each may still use what the later ones close."""

    SERVICES = auto()  # Their threads end by themselves, so they still get ordinary errors.
    CONSOLES = auto()
    FLUSH = auto()  # Producers stay open, because a rebalance listener may send.
    CONSUMERS = auto()
    PRODUCERS = auto()
    THREADS = auto()  # Of dropped producers. Python would stop them with the locks that they hold.
    ADMINS = auto()
    CLUSTERS = auto()
    STATUS = auto()  # The earlier steps may have lost records.


def limit_after(error: BaseException | None) -> float:
    """Return the seconds for one step of ending, after this exception or without one.

    Examples
    --------
    >>> limit_after(SystemExit(0)), limit_after(KeyboardInterrupt())
    (5.0, 2.0)
    """
    return BRIEF if is_ctrl_c(error) else LONGEST


def is_ctrl_c(error: BaseException | None) -> bool:
    """Return whether Ctrl-C has caused this exception.

    Examples
    --------
    >>> is_ctrl_c(KeyboardInterrupt()), is_ctrl_c(SystemExit(0))
    (True, False)
    """
    if not isinstance(error, loaded("asyncio", "CancelledError", ())):
        return isinstance(error, KeyboardInterrupt)
    # asyncio.run turns Ctrl-C into a cancellation. Only its signal handler can tell the two apart.
    handler = getattr(signal.getsignal(signal.SIGINT), "func", None)
    return bool(getattr(getattr(handler, "__self__", None), "_interrupt_count", 0))


@contextmanager
def noted_in(error: BaseException | None, action: str) -> Iterator[None]:
    """Add an error of this block as a note to an earlier one, which is the one to raise.

    It is logged too, because an exit, a cancellation or an ``except`` shows no notes.

    Examples
    --------
    >>> earlier = ValueError("out of beans")
    >>> with noted_in(earlier, "closing the kitchen"):
    ...     raise OSError("no key")
    """
    try:
        yield
    except Exception as second:  # noqa: BLE001 - the caller raises the earlier error
        if str(second) != str(error):
            note(error, f"{action}: {second}")


def note(error: BaseException | None, text: str) -> None:
    """Add a note to an error that is being raised, and log it as a warning.

    Examples
    --------
    >>> note(KeyboardInterrupt(), "the kettle is still on")
    """
    logging.getLogger("pabal").warning("%s", text)
    if error is not None:
        error.add_note(text)


def register(owner: T, stage: Stage, end: Callable[[T, BaseException | None], object]) -> None:
    """Have the exit of this process call ``end(owner, error)``, if the owner is still alive.

    ``error`` is the uncaught exception; `sys.exit` leaves none. What ``end`` raises is a warning.
    """
    _exit.owners[stage][id(owner)] = (weakref.ref(owner, _exit.forgetting(id(owner))), end)
    if stage is Stage.CONSUMERS:
        _exit.follow_main_thread()
    _exit.follow_multiprocessing(flushes=stage is Stage.FLUSH)


def unregister(owner: object) -> None:
    """Undo `register`, for all stages."""
    _exit.forgetting(id(owner))(None)


def end_all() -> None:
    """End the registered owners, each of them once. Only an exit handler may call this."""
    _exit.run(Stage, _uncaught())


def time_left() -> float:
    """Return what is left of the time that the owners of the current stage share."""
    return time_until(_exit.deadline)


def begin() -> None:
    """Note that the interpreter is exiting, before the first client is closed.

    Daemon threads may still be using the clients. From now on these calls raise `SystemExit`, which
    prints no traceback.
    """
    _core.begin_interpreter_end()


def was_interrupted() -> bool:
    """Whether Ctrl-C ended the program, so that its user should not have to wait.

    Examples
    --------
    >>> was_interrupted()
    False
    """
    return isinstance(_uncaught(), KeyboardInterrupt)


def has_returned() -> bool:
    """Whether the program has run to its last line, without an exception or a `sys.exit`.

    Examples
    --------
    >>> has_returned()
    False
    """
    if (frame := _exit.main_frame) is None or hasattr(sys, "ps1"):
        return False
    return opcode.opname[frame.f_code.co_code[frame.f_lasti]].startswith("RETURN")


def is_in_exit_handler() -> bool:
    """Whether `atexit` runs the caller. Python marks the main thread as ended before that.

    Examples
    --------
    >>> is_in_exit_handler()
    False
    """
    main = threading.main_thread()
    return threading.current_thread() is main and not main.is_alive()


def interrupted_by_sigterm() -> AbstractContextManager[None]:
    """Within this, SIGTERM raises `KeyboardInterrupt`, if this is the main thread."""
    return handled_by(signal.default_int_handler, signal.SIGTERM)


def _uncaught() -> BaseException | None:
    if hasattr(sys, "ps1"):
        return None  # At a prompt, an exception only ended an earlier statement.
    return getattr(sys, "last_exc", None)


class _Exit:
    """What this process has to end. The child of a fork begins with nothing."""

    def __init__(self) -> None:
        self._reset()
        os.register_at_fork(after_in_child=self._reset)
        atexit.register(end_all)

    def _reset(self) -> None:
        self.owners: dict[Stage, dict[int, tuple[weakref.ref[Any], Callable[..., object]]]] = {
            stage: {} for stage in Stage
        }
        self.deadline = 0.0
        self.main_frame: FrameType | None = None
        self._follows_multiprocessing = False
        self._is_ending_worker = False

    def forgetting(self, key: int) -> Callable[[object], object]:
        return lambda _: [owners.pop(key, None) for owners in self.owners.values()]

    def run(self, stages: Iterable[Stage], error: BaseException | None) -> None:
        problems = []
        for stage in stages:
            if stage > Stage.SERVICES:
                begin()
            self.deadline = monotonic() + limit_after(error)
            for key, (reference, end) in reversed(self.owners[stage].copy().items()):
                try:
                    if (owner := reference()) is not None:
                        self.owners[stage].pop(key, None)
                        end(owner, error)
                except (KeyboardInterrupt, SystemExit):  # A further signal ends this wait only.
                    error, self.deadline = KeyboardInterrupt(), 0.0
                except Exception as problem:  # noqa: BLE001 - there is no caller to raise it to
                    problems.append(str(problem))
        self.main_frame = None  # The frame would keep the program's variables alive.
        for message in problems:  # Last, because a filter may turn a warning into an exception.
            warnings.warn_explicit(message, RuntimeWarning, "pabal", 1)

    def follow_main_thread(self) -> None:
        """Keep the program's outermost frame, which later shows how it has ended."""
        if threading.current_thread() is threading.main_thread():
            *_, (self.main_frame, _) = traceback.walk_stack(sys._getframe())

    def follow_multiprocessing(self, *, flushes: bool) -> None:
        """A forked worker skips the handlers of `atexit`, but runs those of its own module."""
        if "multiprocessing.util" not in sys.modules:
            return
        from multiprocessing import current_process, parent_process, util

        if not self._follows_multiprocessing:
            self._follows_multiprocessing = True
            if parent_process() is None:  # It may be a worker that is importing the main module.
                util.register_after_fork(self, _Exit._follow_worker)
            else:
                self._follow_worker()
        if flushes and "PoolWorker-" in current_process().name:
            self._flush_on_sigterm()

    def _follow_worker(self) -> None:
        from multiprocessing import get_start_method, util

        if get_start_method(allow_none=True) != "spawn":
            util.Finalize(None, self._end_worker, exitpriority=0)

    def _end_worker(self) -> None:
        """Python waits for the worker's other threads only after this, and they may use clients."""
        from multiprocessing import util

        error = sys.exc_info()[1]

        def others() -> list[threading.Thread]:
            threads = set(threading.enumerate()) - {threading.current_thread()}
            return [thread for thread in threads if thread.is_alive() and not thread.daemon]

        def end() -> None:
            while threads := others():
                threads[0].join()
            self.run(Stage, error)
            if exit_status.has_failed():  # The worker skips the C library's exit handlers, too.
                util.Finalize(None, os._exit, [1], exitpriority=-sys.maxsize)

        if self._is_ending_worker:
            return
        self._is_ending_worker = True
        if others():
            threading.Thread(target=end, name="pabal-exit", daemon=False).start()
        else:
            end()

    def _flush_on_sigterm(self) -> None:
        """Handle SIGTERM, which ``with multiprocessing.Pool():`` sends to all workers."""
        is_main = threading.current_thread() is threading.main_thread()
        if not is_main or signal.getsignal(signal.SIGTERM) != signal.SIG_DFL:
            return

        def flush_and_die(number: int, _frame: object) -> None:
            try:
                self.run([Stage.PRODUCERS], None)
            finally:
                signal.signal(number, signal.SIG_DFL)
                signal.raise_signal(number)

        def enforce() -> None:
            """The pool waits for the worker, and a main thread in native code runs no handler."""
            while received := os.read(rung, 1):
                if signal.getsignal(received[0]) is flush_and_die:
                    time.sleep(LONGEST + BRIEF)
                    os.kill(os.getpid(), signal.SIGKILL)

        rung, bell = os.pipe()
        os.set_blocking(bell, False)
        if (earlier := signal.set_wakeup_fd(bell)) != -1:
            signal.set_wakeup_fd(earlier)  # An event loop needs it, and runs the handler.
        threading.Thread(target=enforce, name="pabal-exit", daemon=True).start()
        signal.signal(signal.SIGTERM, flush_and_die)


_exit = _Exit()
