"""Waits for what takes seconds, such as the start of a worker's process or a task's report."""

from collections.abc import Callable
from contextlib import suppress

from pabal._base import real_time
from pabal.errors import PabalError


def wait_for(
    condition: Callable[[], object], explain: Callable[[], object] = str, timeout: float = 120
) -> None:
    """Like `Cluster.wait_until`, whose frequent calls would compete with the awaited work."""
    for _ in real_time.attempts(real_time.monotonic() + timeout, 0.01, 0.1):
        with suppress(PabalError):
            if condition():
                return
    if not condition():  # This time its error is shown.
        raise TimeoutError(f"the condition is still false after {timeout:g} s\n{explain()}")
