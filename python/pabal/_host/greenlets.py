"""Waits that let other greenlets work. Under gevent, a wait in native code stops them all."""

import sys
import threading
from collections.abc import Callable
from contextlib import suppress

from pabal._base.loaded import loaded
from pabal._base.real_time import is_true_by, monotonic

__all__ = [
    "are_threads",
    "give_way",
    "poll_aside",
    "refuse",
    "start_daemon",
    "wait_for",
    "wake_event_loop",
]


_SLICE_SECONDS = 0.05


def _is_patched(module: str) -> bool:
    is_patched = loaded("gevent.monkey", "is_module_patched")
    return is_patched is not None and bool(is_patched(module))


def are_threads() -> bool:
    """Return whether gevent has replaced threads with greenlets."""
    return _is_patched("threading")


def give_way() -> None:
    """Let gevent serve its sockets and timers, which a sleep of zero does not."""
    if are_threads():
        sys.modules["gevent"].sleep(1e-6)


def wake_event_loop() -> None:
    """Let asyncio notice a future that another greenlet of the loop's own thread has finished.

    asyncio takes such a greenlet for the loop itself, and so does not interrupt the loop's wait.
    """
    if are_threads() and (running_loop := loaded("asyncio", "get_running_loop")):
        with suppress(RuntimeError):  # This thread has no loop.
            running_loop().call_soon_threadsafe(lambda: None)


def start_daemon(name: str, function: Callable[[], object]) -> None:
    """Start a daemon thread that keeps running when the calling thread returns to native code."""
    if are_threads() and not sys.modules["gevent"].get_hub().loop.default:
        # A greenlet would run only while the calling thread waits in gevent.
        sys.modules["gevent.monkey"].get_original("_thread", "start_new_thread")(function, ())
    else:
        threading.Thread(target=function, name=name, daemon=True).start()


def refuse(feature: str) -> None:
    """Refuse a feature if gevent has replaced both threads and sockets."""
    if are_threads() and _is_patched("socket"):
        raise RuntimeError(
            f"{feature} does not work under gevent's monkey patching: use a plain function, or run "
            "the program in a process without gevent"
        )


def wait_for(wait: Callable[[float], bool], seconds: float) -> bool:
    """Return ``wait(seconds)``, for a wait that gevent may know nothing of."""
    if _is_patched("time"):
        return is_true_by(monotonic() + seconds, lambda: wait(0))
    return wait(seconds)


def poll_aside[T](poll: Callable[[Callable[[], bool]], T], goes_on: Callable[[], bool]) -> T:
    """Return ``poll(goes_on)``. Under gevent, ``poll`` runs in a real thread.

    ``goes_on`` is always called in the caller's greenlet.
    """
    if not are_threads():
        return poll(goes_on)
    is_over = threading.Event()
    polled = sys.modules["gevent"].get_hub().threadpool.spawn(_outcome, poll, is_over)
    try:
        while not polled.ready() and goes_on():
            polled.wait(_SLICE_SECONDS)
    finally:
        is_over.set()
    outcome: T | Exception = polled.get()
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


def _outcome[T](poll: Callable[[Callable[[], bool]], T], is_over: threading.Event) -> T | Exception:
    try:
        return poll(lambda: not is_over.is_set())
    except Exception as error:  # gevent would print it.
        return error
