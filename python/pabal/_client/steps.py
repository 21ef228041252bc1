"""Calls of a consumer, written once for threads and for event loops.

Such a call is a generator that never blocks. It yields what it has to wait for, and a driver does
the waiting: `run_steps` in a thread, or `pabal._client.loop_driver` in asyncio. Ctrl-C and
cancellations are raised at the ``yield``, so a call changes the consumer only after its last one.
"""

from collections.abc import Callable, Generator
from types import CoroutineType
from typing import NamedTuple

from pabal import _core

__all__ = ["LONGEST_WAIT", "Listen", "Steps", "Uninterrupted", "answer", "call_plain", "run_steps"]


# Seconds after which a waiting call looks for work that the core does not announce: a due commit,
# a lasting outage, or a topic that another thread has changed.
LONGEST_WAIT = 0.1


class Listen(NamedTuple):
    """Asks the driver to call a listener of the user, or another function that may block."""

    call: Callable[[], object]


class Uninterrupted(NamedTuple):
    """Asks the driver for steps that go on if the calling task is cancelled."""

    steps: Steps[None]


# A number asks for a wait until anything changes in the core, of at most so many seconds.
type Steps[T] = Generator[float | Listen | Uninterrupted, None, T]


def answer[T](call: "_core.PendingCall[T]") -> Steps[T]:
    """Return the result of a request."""
    while not call.done():
        yield LONGEST_WAIT
    return call.result()


def call_plain(listener: Callable[[], object]) -> None:
    """Call a listener outside an event loop."""
    if isinstance(result := listener(), CoroutineType):
        result.close()
        raise TypeError(
            f"cannot await the rebalance listener {result.__name__} outside an event loop: write "
            "it with def, or use pabal.aio.Consumer in async with"
        )


def run_steps[T](
    core: _core.Consumer,
    steps: Steps[T],
    listen: Callable[[Callable[[], object]], None] = call_plain,
    wait: Callable[[_core.Consumer, int, float], None] = _core.Consumer.wait,
) -> T:
    """Carry out a call in this thread."""
    try:
        seen = core.changes()  # Read before each step, so that no change during it is missed.
        need = next(steps)
        while True:
            try:
                if isinstance(need, Listen):
                    listen(need.call)
                elif isinstance(need, Uninterrupted):
                    run_steps(core, need.steps, listen, wait)
                else:
                    wait(core, seen, need)
                seen = core.changes()
            except BaseException as error:
                need = steps.throw(error)
            else:
                need = next(steps)
    except StopIteration as end:
        result: T = end.value
        return result
    finally:
        steps.close()  # A signal's handler may have raised between two steps.
