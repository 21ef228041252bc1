"""What a run needs of a consumer or a queue, and of the user's function."""

import math
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from typing import Any, Protocol
lazy import inspect

from pabal._base.arguments import INT32, flag, whole
from pabal._base.duration import Duration, seconds
from pabal._core import Sends
lazy from pabal._client.turns import RunWorker, TransactionBusyError

Function = Callable[[Any], object]

#: The longest wait of a run before it looks at its clocks and flags again, in seconds.
SLICE_SECONDS = 0.05
#: After this time, a worker whose function never waits lets other tasks or greenlets run.
TURN_SECONDS = 0.002

# Python has no class for these errors. Its pools end before the exit stops the runs.
_SHUTDOWN_MESSAGES = (
    "cannot schedule new futures after",
    "can't create new thread at interpreter shutdown",
    "can't register atexit after shutdown",
)


class Schedule[T](Protocol):
    """Decides which item begins next. The caller holds the run's lock."""

    @property
    def running(self) -> set[T]:
        """The items that have begun and not ended."""

    def can_begin(self) -> bool:
        """Return whether `begin` may return an item."""

    def begin(self) -> T | None:
        """Return the next item, which is running from now on."""

    def end(self, item: T, /) -> None:
        """Note that an item no longer runs. It may have been ended before."""

    def wind_down(self) -> None:
        """From now on, begin only what a clean end needs."""


class Control(Protocol):
    """The run, as its `Work` sees it."""

    @property
    def lock(self) -> AbstractContextManager[object]:
        """Guards the schedule."""

    @property
    def errors(self) -> list[BaseException]:
        """What `fail` was given."""

    @property
    def busy_workers(self) -> set[RunWorker]:
        """The workers that are not idle. Other threads change the set."""

    @property
    def is_abandoned(self) -> bool:
        """Whether the run no longer waits for its functions."""

    def goes_on(self) -> bool:
        """Return whether the run still takes work."""

    def fail(self, error: BaseException) -> None:
        """End the run, which raises the first such error."""

    def start_worker(self) -> None:
        """Have a worker look at the schedule, which has changed."""

    def wait(self, timeout: float) -> None:
        """Wait until a worker finds nothing to begin."""

    def give_up(self, items: Iterable[Any]) -> None:
        """Cancel the tasks of these items. A thread cannot be ended, but no longer counts."""


class Stoppable(Protocol):
    """A client that the user may have stopped or closed."""

    is_stopped: bool


class Calling[Given](Protocol):
    """What a worker does before and after each call."""

    def arguments(self, item: Given, /) -> Iterator[object]:
        """Yield the function's argument for each call of the item.

        The worker asks for the next one only after a call without an error or a send. In an event
        loop it may raise `WouldBlock`, and a new iterator then takes that step in a thread.
        """

    def conclude_blocks(self, error: BaseException | None, sends: Sends | None) -> bool:
        """Return whether `conclude` must stay out of an event loop."""

    def conclude(self, item: Given, /, error: BaseException | None, sends: Sends | None) -> None:
        """Take the outcome of the item's last call, and the records that it has sent."""


class Work[T](Protocol):
    """A consumer or a queue within one run."""

    @property
    def schedule(self) -> Schedule[T]:
        """The items that were taken."""

    @property
    def calls(self) -> Calling[T]:
        """The workers' part."""

    @property
    def client(self) -> Stoppable:
        """The consumer or the queue."""

    def step(self) -> bool:
        """Settle what has ended, and wait briefly for more. Return False if the run is complete."""

    def wake(self) -> None:
        """End the wait of `step` early. Any thread may call it."""

    def close(self) -> None:
        """Settle what is finished, and give the rest back."""


class NotRunError(TypeError):
    """A function has returned its work instead of doing it, as it would for every other item."""


def check_run(function: object, concurrency: int, until_empty: bool) -> None:
    """Check the arguments of ``run``."""
    if not callable(function):
        raise TypeError(f"function must be a callable, not {type(function).__name__}")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("function must not be a generator, whose body a call does not run")
    whole(concurrency, "concurrency", 1, INT32)
    flag(until_empty, "until_empty")


def is_async(function: object) -> bool:
    """Return whether the function's result has to be awaited."""
    return any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))


def time_limit(job_timeout: Duration | None) -> float:
    """Return the seconds that a call may take."""
    limit = math.inf if job_timeout is None else seconds(job_timeout, "job_timeout")
    if limit == 0:
        raise ValueError("job_timeout must be more than 0, or None for no limit")
    return limit


def ends_run(error: BaseException) -> bool:
    """Return whether an error is no fault of its item, so that no retry or dead letter helps."""
    if not isinstance(error, Exception) or isinstance(error, NotRunError | TransactionBusyError):
        return True
    causes = (error, error.__cause__, error.__context__)
    return any(
        type(cause) is RuntimeError and str(cause).startswith(_SHUTDOWN_MESSAGES)
        for cause in causes
    )
