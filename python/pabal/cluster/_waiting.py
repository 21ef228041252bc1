"""Waiting for a cluster: until a condition is true, replicas are in sync, a change is applied."""

from __future__ import annotations

import math
from collections.abc import Callable, Coroutine, Sequence
from contextlib import closing
from typing import TypeVar

from pabal._base.real_time import attempts, monotonic, time_until
from pabal._client import requests
from pabal._client.interruptions import is_from_handler
from pabal._client.requests import Client
from pabal.cluster._broker import Broker
from pabal.cluster._remote_broker import RemoteBroker
from pabal.errors import PabalError
lazy from pabal._client.waits.loop import WaitTimeoutError, first_failure

__all__ = [
    "wait_for_brokers",
    "wait_for_fencing",
    "wait_for_topic",
    "wait_until",
    "wait_until_in_sync",
]

T = TypeVar("T")
B = TypeVar("B", Broker, RemoteBroker)

_LONGEST_PROPAGATION = 3.0
_PARTITIONS_SHOWN = 5


def wait_until(
    condition: Callable[[], T],
    brokers: Sequence[Broker],
    *,
    what: str,
    timeout: float,
    checks: Sequence[Callable[[], None]] = (),
) -> T:
    """Return the result of ``condition`` as soon as it is true. A `PabalError` counts as false."""
    failure: Exception | None = None
    last = ""
    for _ in attempts(monotonic() + timeout):
        death = first_failure(checks)
        try:
            if result := condition():
                if isinstance(result, Coroutine):
                    result.close()
                    raise TypeError("the condition returned a coroutine: pass a plain function")
                return result
            failure, last = None, f"the last result was {result!r}"
        except PabalError as error:
            failure, last = error, f"the last attempt failed: {error}"
        if death is not None:
            raise death
    down = [str(broker.id) for broker in brokers if not broker.is_running]
    running = f"; brokers down: {', '.join(down)}" if down else "; all brokers are running"
    raise WaitTimeoutError(
        f"{what} did not become true within {timeout:g} s: {last}{running if brokers else ''}"
    ) from failure


def wait_until_in_sync(
    admin: Callable[[], Client], brokers: Sequence[Broker], timeout: float
) -> None:
    """Return when every partition has a leader and all its replicas are in sync."""
    behind: list[str] = []
    for left in attempts(monotonic() + timeout):
        if not (behind := _out_of_sync(admin, brokers, left)):
            return
    more = "; and others" if len(behind) > _PARTITIONS_SHOWN else ""
    raise TimeoutError(
        f"not in sync after {timeout:g} s: {'; '.join(behind[:_PARTITIONS_SHOWN])}{more}"
    )


def _out_of_sync(
    admin: Callable[[], Client], brokers: Sequence[Broker], timeout: float
) -> list[str]:
    try:
        topics = requests.topics.describe_all(admin().within(timeout))
    except PabalError as error:
        return [str(error)]
    # The metadata may list a dead broker as in sync until the controller notices.
    down = {broker.id for broker in brokers if not broker.is_running}
    return [
        f"{topic.name}-{one.index} has leader {one.leader} and {list(one.isr)} of "
        f"{list(one.replicas)} in sync"
        + (f", of which {sorted(down & set(one.isr))} are down" if down & set(one.isr) else "")
        for topic in topics
        for one in topic.partitions
        if one.leader < 0 or len(one.isr) < len(one.replicas) or down & set(one.isr)
    ]


def wait_for_brokers(
    brokers: Sequence[B],
    is_applied_by: Callable[[B, float], bool],
    what: str,
    deadline: float,
    *,
    is_brief: bool = False,
) -> None:
    """Return when all running brokers have applied a change. The check gets a deadline.

    A wait that ``is_brief`` returns after three seconds, since a broker may be cut off.
    """
    if is_brief:
        deadline = min(deadline, monotonic() + _LONGEST_PROPAGATION)
    for broker in brokers:
        failure: Exception | None = None
        for _ in attempts(deadline):
            try:
                is_paused = isinstance(broker, Broker) and broker.is_paused
                if not broker.is_running or is_paused or is_applied_by(broker, deadline):
                    break
            except (PabalError, OSError) as error:
                if is_from_handler(error):
                    raise
                failure = error
        else:
            if is_brief:
                return
            late = f"broker {broker.id} did not update {what} in time"
            raise TimeoutError(f"{late}: {failure}" if failure else late) from failure


def wait_for_fencing(brokers: Sequence[Broker], client: Client) -> None:
    """Return when the controller lists no broker that is down, or after three seconds.

    This leaves at least half of the client's time to the request that follows.
    """
    for left in attempts(monotonic() + min(client.left / 2, _LONGEST_PROPAGATION)):
        down = {broker.id for broker in brokers if not broker.is_running}
        try:
            if not down or down.isdisjoint(requests.cluster.running_brokers(client.within(left))):
                return
        except PabalError as error:
            if is_from_handler(error):
                raise


def wait_for_topic(
    brokers: Sequence[Broker],
    topic: str,
    topic_id: str,
    connect_to: Callable[[int], Client],
    partitions: int = 1,
) -> None:
    """Return when all running brokers know this many partitions of the topic; 0 for its deletion.

    A broker that is cut off from the others may not get it. This waits three seconds at most.
    """

    def has_topic(broker: Broker, deadline: float) -> bool:
        with closing(connect_to(broker.id)) as admin:
            known = requests.topics.describe_each(admin.within(time_until(deadline)), [topic])
        count = sum(len(one.partitions) for one in known.found.values() if one.id == topic_id)
        return count >= partitions if partitions else count == 0

    if sum(broker.is_running and not broker.is_paused for broker in brokers) > 1:
        wait_for_brokers(brokers, has_topic, "its topics", math.inf, is_brief=True)
