"""The loop of every wait: it looks until a condition is met, and explains a time-out."""

import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from contextvars import ContextVar
from itertools import chain

from pabal import errors
from pabal._base.duration import Duration, seconds
from pabal._base.loaded import loaded
from pabal._base.local_clusters import LocalCluster, open_clusters
from pabal._base.real_time import attempts, monotonic, time_until
from pabal._client import requests
from pabal._client.interruptions import is_from_handler
from pabal._client.requests import Client
from pabal._host.cells import ipython_shell

__all__ = ["NotYet", "Wait", "cancellation", "first_failure", "local_cluster"]


#: In the thread of an awaited wait: the event that is set when its task is cancelled.
cancellation: ContextVar[threading.Event | None] = ContextVar("cancellation", default=None)

# The time-out of one look, whatever is left of the wait: a short wait still reports what is there.
_LOOK_SECONDS = 3.0
# A look at a group takes a dozen requests, which compete with the application for the processor.
_PAUSE_SECONDS = 0.03
_PASSING = (errors.RetriableError, errors.BrokerNotAvailableError, TimeoutError)


class NotYet(Exception):
    """The condition is not met. The arguments become text only if the wait fails."""

    def __str__(self) -> str:
        return "".join(map(str, self.args))


class WaitTimeoutError(TimeoutError, AssertionError):
    """What a test expects has not happened. For unittest, that is a failure and not an error."""


class Wait:
    """One call of a method such as ``topic.wait_for``, with its deadline.

    Attributes
    ----------
    cluster : LocalCluster or None
        During a look, the cluster if this process has started it.
    """

    def __init__(self, admin: Callable[[], Client], call: str, timeout: Duration) -> None:
        __tracebackhide__ = True
        self._admin = admin
        self._timeout = seconds(timeout, "timeout")
        self._deadline = monotonic() + self._timeout
        self._is_located = False
        self.cluster: LocalCluster | None = None
        self._hint = ""
        if _is_in_task():
            advice = f"{call}() blocks the event loop: write await {call.replace('.', '.aio.')}()"
            if not _is_in_notebook():
                raise RuntimeError(advice)
            self._hint = f"\nIf the application is a task of this notebook, note that {advice}"

    @property
    def left(self) -> float:
        """The seconds until the deadline."""
        return time_until(self._deadline)

    def until[T](
        self, look: Callable[[Client], T], failure: str, pause: float = _PAUSE_SECONDS
    ) -> T:
        """Return the result of the first look that raises neither `NotYet` nor a passing error."""
        __tracebackhide__ = True
        seen: Exception | None = None
        outage: Exception | None = None
        # The deadline may pass during a look, which then did not know that it was the last.
        for _ in chain(attempts(self._deadline, longest=pause), [None]):
            if (cancelled := cancellation.get()) and cancelled.is_set():
                break
            is_last = not self.left
            death = first_failure(self.cluster.wait_checks if self.cluster else ())
            try:
                return look(self._client())
            except NotYet as error:
                seen, outage = error, None
            except _PASSING as error:
                if is_from_handler(error):
                    raise
                outage = error
            if death is not None:
                raise death from NotYet(f"{failure}: {outage or seen}")
            if is_last or (outage and not self.left):
                break
        reason = f"{outage}\nBefore that, {seen}" if outage and seen else outage or seen
        raise WaitTimeoutError(f"{failure} within {self._timeout:g} s: {reason}{self._hint}")

    def _client(self) -> Client:
        client = self._admin().within(max(_LOOK_SECONDS, 0 if self.cluster else self.left))
        if not self._is_located:
            self.cluster, self._is_located = local_cluster(client), True
        return client


def local_cluster(client: Client) -> LocalCluster | None:
    """Return the cluster of a client, if this process has started it."""
    wanted = requests.cluster.describe(client).cluster_id
    for cluster in list(open_clusters):
        with suppress(RuntimeError):  # None of its brokers is running.
            if cluster.cluster_id == wanted:
                return cluster
    return None


def first_failure(checks: Iterable[Callable[[], None]]) -> Exception | None:
    """Return the error of an application that has died.

    A wait calls this before it looks, so that the application's last write still counts.
    """
    __tracebackhide__ = True
    try:
        for check in list(checks):
            check()
    except Exception as error:
        return error
    return None


def _is_in_task() -> bool:
    current_task = loaded("asyncio", "current_task")
    try:
        return current_task is not None and current_task() is not None
    except RuntimeError:  # No loop is running.
        return False


def _is_in_notebook() -> bool:
    """Notebooks run every cell in a task, also one without ``await``."""
    is_in_marimo = loaded("marimo", "running_in_notebook", lambda: False)
    return hasattr(ipython_shell(), "kernel") or is_in_marimo()
