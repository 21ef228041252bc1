"""Clocks, waits and retries in real time, also in tests that freeze or move it.

freezegun replaces `time.time` and `time.monotonic`, in every module. Brokers go on in real time, so
time-outs and measurements have to do the same.

All retries and all polling take their pauses from `backoff`, the twin of ``cpp/client/retry.h``.
Ctrl-C interrupts `attempts` and `retry`; code that another thread or an event loop has to interrupt
does its own waiting.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterator
from typing import TypeVar
lazy import selectors

__all__ = [
    "answer_seconds",
    "attempts",
    "backoff",
    "is_readable_by",
    "is_true_by",
    "monotonic",
    "retry",
    "since_1970",
    "time_until",
]

T = TypeVar("T")

_MOST_DOUBLINGS = 30
_SHORTEST_ATTEMPT = 0.05  # Seconds. With less, a request would only report its own time-out.
_random = random.SystemRandom()  # Leaves the sequence of a program that seeds `random` alone.


def monotonic() -> float:
    """Seconds of the clock behind `time.monotonic`.

    Examples
    --------
    >>> monotonic() <= monotonic()
    True
    """
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def since_1970() -> float:
    """Seconds of the clock behind `time.time`."""
    return time.clock_gettime(time.CLOCK_REALTIME)


def time_until(deadline: float) -> float:
    """Seconds that are left until a time of `monotonic`; 0 if it has passed."""
    return max(0.0, deadline - monotonic())


def backoff(failures: int, first: float, longest: float) -> float:
    """Return the seconds to wait: ``first`` after one failure, twice as long after each further.

    Up to 20% are taken off at random, so that rivals do not return at the same time (KIP-580).

    Examples
    --------
    >>> 0.32 <= backoff(3, first=0.1, longest=30) <= 0.4
    True
    """
    doublings = min(failures - 1, _MOST_DOUBLINGS)
    return min(first * 2.0**doublings, longest) * _random.uniform(0.8, 1.0)


def attempts(deadline: float, first: float = 0.001, longest: float = 0.005) -> Iterator[float]:
    """Yield the time-out for each attempt, with a `backoff` in between, until the deadline.

    There is always one attempt, and no pause reaches beyond the deadline.

    Examples
    --------
    >>> list(attempts(monotonic()))
    [0.05]
    """
    failures = 0
    while True:
        yield max(time_until(deadline), _SHORTEST_ATTEMPT)
        if not (left := time_until(deadline)):
            return
        failures += 1
        time.sleep(min(backoff(failures, first, longest), left))


def answer_seconds(timeout: float, deadline: float) -> float:
    """Seconds to wait for the answer to a request that is repeated until its deadline.

    A silent server gets a quarter of the time-out, then a half, and then all of it. So its
    successor is asked soon, and a server that is merely slow still succeeds.

    Examples
    --------
    >>> round(answer_seconds(400, monotonic() + 400), -2), answer_seconds(400, monotonic())
    (100.0, 400)
    """
    return min(timeout, timeout * 1.25 - min(time_until(deadline), timeout))


def is_true_by(deadline: float, condition: Callable[[], bool]) -> bool:
    """Wait until ``condition`` is true, and return whether that was before the deadline.

    Examples
    --------
    >>> is_true_by(monotonic(), lambda: False)
    False
    """
    return any(condition() for _ in attempts(deadline))


def retry(
    call: Callable[[float], T],
    passing: type[Exception] | tuple[type[Exception], ...],
    failure: str,
    timeout: float,
) -> T:
    """Return the result of the first call that raises no ``passing`` error.

    ``call`` gets the seconds that are left.

    Raises
    ------
    TimeoutError
        If there is no such call in time. Its message has ``failure`` and the last error.

    Examples
    --------
    >>> retry(lambda left: int("tea"), ValueError, "no price arrived", timeout=0)
    Traceback (most recent call last):
    TimeoutError: no price arrived within 0 s: invalid literal for int() with base 10: 'tea'
    """
    last: Exception | None = None
    for left in attempts(monotonic() + timeout, 0.01, 0.2):
        if last is not None and left <= _SHORTEST_ATTEMPT:
            break
        try:
            return call(left)
        except passing as error:
            last = error
    raise TimeoutError(f"{failure} within {timeout:g} s: {last}") from last


def is_readable_by(deadline: float | None, descriptor: int) -> bool:
    """Wait until a pipe has data or was closed, and return whether that was before the deadline.

    Examples
    --------
    >>> import os
    >>> reader, writer = os.pipe()
    >>> is_readable_by(monotonic(), reader)
    False
    >>> os.close(writer)
    >>> is_readable_by(None, reader)
    True
    >>> os.close(reader)
    """
    with selectors.DefaultSelector() as selector:  # select() fails for descriptors above 1023.
        selector.register(descriptor, selectors.EVENT_READ)
        return bool(selector.select(None if deadline is None else time_until(deadline)))
