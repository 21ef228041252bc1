"""The caller's side of ``run``: it starts a dispatcher, waits for it, and passes signals on."""

import logging
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from typing import Any
lazy import asyncio

from pabal._client.running.work import SLICE_SECONDS, Control, Work, is_async
from pabal._host import ending, greenlets
from pabal._host.signals import handled_by
lazy from pabal._client.running.dispatcher import Dispatcher, Workers
lazy from pabal._client.running.tasks import Tasks
lazy from pabal._client.running.threads import Threads

NewWork = Callable[[Control], Work[Any]]

_DEFAULT_HANDLERS = {signal.SIGINT: signal.default_int_handler, signal.SIGTERM: signal.SIG_DFL}

# Set in the threads and tasks of a run.
_within: ContextVar[Runs | None] = ContextVar("pabal.run", default=None)
_log = logging.getLogger("pabal")


class Runs:
    """The runs of one client. ``on_sigterm`` is called after a run that this signal has ended."""

    def __init__(self, on_sigterm: Callable[[], object] = lambda: None) -> None:
        self._on_sigterm = on_sigterm
        self._active: set[Dispatcher[Any]] = set()

    @property
    def are_active(self) -> bool:
        """Whether a run has yet to end."""
        return any(not run.has_ended.is_set() for run in tuple(self._active))

    @property
    def is_caller_within(self) -> bool:
        """Whether the caller is a function or a listener of a run, and so cannot wait for it."""
        return _within.get() is self and self.are_active

    def run(self, work: NewWork, function: Callable[[Any], Any], concurrency: int) -> None:
        """Carry a run out, and raise what has ended it."""
        outer = _within.get()
        with (
            _signals.stopping(*_DEFAULT_HANDLERS) as stop,
            self._dispatcher(work, partial(_workers, function, concurrency, None)) as run,
        ):
            try:
                run.start()
                _within.set(outer)  # A signal handler in this thread can wait for the run.
                stop.follow(run)
                while not greenlets.wait_for(run.has_ended.wait, SLICE_SECONDS):
                    pass  # In slices, because another thread may get a signal.
            except BaseException as error:  # From a second signal, or the program's own handler.
                run.end(0 if stop.signals else ending.limit_after(error))
                _report(run.errors)
                raise
        if signal.SIGTERM in stop.signals:
            self._on_sigterm()
        _raise_first(run.errors)
        if signal.SIGINT in stop.signals:
            raise KeyboardInterrupt

    async def run_in_loop(
        self,
        work: NewWork,
        function: Callable[[Any], Any],
        concurrency: int,
        *signals: signal.Signals,
    ) -> None:
        """Like `run`. A cancellation cancels the functions, and still settles what is finished."""
        loop = asyncio.get_running_loop()
        ended: asyncio.Future[None] = loop.create_future()
        pending = {ended}
        cancellation = None

        def on_end() -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(ended.set_result, None)

        with (
            _signals.stopping(*signals) as stop,
            self._dispatcher(work, partial(_workers, function, concurrency, loop)) as run,
        ):
            run.start(on_end)
            stop.follow(run)
            while not all(future.done() for future in pending):
                try:
                    await asyncio.wait(pending)
                except asyncio.CancelledError as error:
                    cancellation = error
                    run.abandon()
                    if isinstance(run.workers, Tasks):
                        pending.update(run.workers.cancel_all())
        if signal.SIGTERM in stop.signals:
            self._on_sigterm()
        if cancellation is not None:
            _report([error for error in run.errors if isinstance(error, Exception)])
            raise cancellation
        _raise_first(run.errors)

    def ending(self, limit: float) -> Iterator[float]:
        """End the runs before their client closes; see `Dispatcher.ending`."""
        for run in tuple(self._active):
            yield from run.ending(limit)

    @contextmanager
    def _dispatcher(
        self, work: NewWork, workers: Callable[[Dispatcher[Any]], Workers]
    ) -> Iterator[Dispatcher[Any]]:
        with ExitStack() as undo:
            undo.callback(_within.set, _within.get())
            _within.set(self)
            run = Dispatcher(work, workers)
            self._active.add(run)
            undo.callback(self._active.discard, run)
            yield run


def _workers(
    function: Callable[[Any], Any],
    concurrency: int,
    loop: asyncio.AbstractEventLoop | None,
    run: Dispatcher[Any],
) -> Workers:
    if not is_async(function):
        return Threads(function, concurrency, run)
    return Tasks(function, loop, run)


def _raise_first(errors: list[BaseException]) -> None:
    _report(errors[1:])
    if errors:
        raise errors[0]


def _report(errors: list[BaseException]) -> None:
    for message in dict.fromkeys(map(repr, errors)):
        _log.warning("while run() was ending: %s", message)


class _Stop:
    """The signals that have asked one run to stop."""

    def __init__(self) -> None:
        self.signals: list[int] = []
        self._run: Dispatcher[Any] | None = None

    def follow(self, run: Dispatcher[Any]) -> None:
        self._run = run
        if self.signals:
            run.stop()

    def note(self, number: int) -> None:
        self.signals.append(number)
        if self._run is not None:
            self._run.stop()


class _Signals:
    """The first signal stops all runs of the main thread. The program's own handlers stay."""

    def __init__(self) -> None:
        self._stops: list[_Stop] = []
        self._handlers = ExitStack()

    @contextmanager
    def stopping(self, *numbers: signal.Signals) -> Iterator[_Stop]:
        stop = _Stop()
        if not numbers or threading.current_thread() is not threading.main_thread():
            yield stop
            return
        self._stops.append(stop)
        try:
            for number in numbers:
                if signal.getsignal(number) == _DEFAULT_HANDLERS[number]:
                    self._handlers.enter_context(handled_by(self._note, number))
            yield stop
        finally:
            self._stops.remove(stop)
            if not self._stops:
                self._handlers.close()

    def _note(self, number: int, _frame: object) -> None:
        for stop in self._stops:
            stop.note(number)
        self._handlers.close()


_signals = _Signals()
