"""The faults that were clicked, as a pytest function that repeats them."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from pabal import errors
from pabal._console.local_cluster import CUT_OFF, Breakable, can_join, outages_of
from pabal._console.source import Source
from pabal._health.layout import Layout, read_layout

__all__ = ["Clicks"]

_LOOK_SECONDS = 2.0
_MOST_TOPICS = 20

_HEAD = "import pabal\n\n\ndef test_faults():\n"
# The test asks a broker by name, because one that is cut off would answer with old leaders.
_IS_SERVED_BY = '''

def replicated_on(cluster, brokers):
    """The partitions that have a replica on one of these brokers."""
    with pabal.Admin(cluster.broker(min(brokers)).address, request_timeout_ms=1000) as admin:
        topics = [admin.describe_topic(name) for name in admin.list_topics()]
    return [(t.name, p) for t in topics for p in t.partitions if brokers & set(p.replicas)]


def is_served_by(cluster, brokers):
    """Whether these brokers lead those partitions, and all their replicas are in sync."""
    return all(
        state.leader in brokers and brokers & set(state.replicas) <= set(state.isr)
        for _, state in replicated_on(cluster, brokers)
    )
'''
_WRITE = """\
with pabal.Producer(cluster.broker({first}).address, acks=1) as producer:
    for topic, state in replicated_on(cluster, {brokers}):
        sent = producer.send(topic, b"still alive", partition=state.index)
        assert sent.result().offset >= 0"""
_UNSETTLED = "# The cluster had not recovered when this was copied, so nothing is written."


class _Condition(NamedTuple):
    """The brokers and faults at one moment."""

    brokers: list[int]
    outages: dict[int, str]
    faults: list[int]

    @property
    def well(self) -> set[int]:
        return set(self.brokers) - self.outages.keys()


class Clicks:
    """The steps of the test so far.

    A person waits between clicks and a test does not. So where the cluster had settled before a
    click, the test waits until it has. A fault that is set or ended in Python ends the test.
    """

    def __init__(self, source: Source) -> None:
        assert source.cluster is not None
        self._source = source
        self._cluster: Breakable = source.cluster
        self._turn = threading.Lock()  # Puts clicks in an order. Pages do not wait for it.
        self._lock = threading.Lock()  # Guards the next five.
        self._opening = ""
        self._creation = ""  # The function that creates the topics.
        self._steps: list[str] = []
        self._left = _Condition([], {}, [])  # By the last click.
        self._has_settled = False  # Since the last click.

    @property
    def has_ended(self) -> bool:
        """Whether the cluster is no longer as the clicks have left it."""
        return not self._turn.locked() and self._condition() != self._left

    @contextmanager
    def recording(self, python: str) -> Iterator[None]:
        """Add a step to the test, unless the block raises."""
        with self._turn:
            layout = None
            with suppress(errors.KafkaError), self._source.new_admin() as admin:
                layout = read_layout(admin, _LOOK_SECONDS, controller_wait=_LOOK_SECONDS / 4)
            now = self._condition()
            opening, creation, before = self._opening, self._creation, self._steps
            if not before or now != self._left:
                opening, before = self._begin(now)
                creation = _creation(layout, len(now.brokers))
            if self._is_settled(layout, now) and (before is self._steps or now.outages):
                before = [*before, _wait(now)]
            yield
            with self._lock:
                self._opening, self._creation, self._steps = opening, creation, [*before, python]
                self._left, self._has_settled = self._condition(), False

    def forget(self) -> None:
        """Let the test begin with the next click."""
        with self._lock:
            self._steps = []

    def test(self, layout: Layout | None) -> str:
        """Return the test, which ends with what holds in this layout; empty without clicks."""
        with self._lock:
            if not self._steps:
                return ""
            opening, creation, steps, left = self._opening, self._creation, self._steps, self._left
            if self._condition() == left:
                self._has_settled = self._is_settled(layout, left)
            has_settled = self._has_settled
        running = [one for one in left.brokers if left.outages.get(one) != "down"]
        ending = f"assert [one.id for one in cluster.brokers if one.is_running] == {running}"
        lines = [*steps, ending, _UNSETTLED]
        if has_settled:
            write = _WRITE.format(first=min(left.well), brokers=_set_text(left.well))
            lines = [*steps, _wait(left), ending, *write.splitlines()]
        body = "".join(f"        {line}\n" for line in lines)
        return f"{_HEAD}    {opening}\n{body}{creation}" + _IS_SERVED_BY * ("is_served_by(" in body)

    def _condition(self) -> _Condition:
        cluster = self._cluster
        faults = [fault.id for fault in cluster.faults()]
        return _Condition([one.id for one in cluster.brokers], outages_of(cluster), faults)

    def _begin(self, now: _Condition) -> tuple[str, list[str]]:
        """The test's cluster has the brokers, topics and outages of this moment."""
        opening, steps = _brokers(self._cluster)
        steps.append("create_topics(cluster)")
        for fault in map(str, self._cluster.faults()):
            is_between_brokers = fault.startswith(("partition(", "delay("))
            steps.append(f"cluster.{fault}" if is_between_brokers else f"# Not repeated: {fault!r}")
        for broker, outage in now.outages.items():
            if outage != CUT_OFF:
                call = "pause" if outage == "paused" else "kill"
                steps.append(f"cluster.broker({broker}).{call}()")
        return opening, steps

    def _is_settled(self, layout: Layout | None, now: _Condition) -> bool:
        well = now.well
        if layout is None or layout.controller not in well or not can_join(self._cluster, *well):
            return False
        return all(
            state.leader in well and held <= set(state.isr)
            for topic in layout.topics.values()
            for state in topic.partitions
            if (held := well.intersection(state.replicas))
        )


def _brokers(cluster: Breakable) -> tuple[str, list[str]]:
    """Returns the line that starts the controllers, and those that add and remove brokers."""
    racks = {one.id: one.rack for one in cluster.brokers}
    if len(racks) == 1 and 0 not in racks:
        return f'with pabal.Cluster(config={{"node.id": {min(racks)}}}) as cluster:', []
    count = max(one.id for one in cluster.brokers if one.is_controller) + 1
    names = [racks.get(one) or "gone" for one in range(count)]
    options = f", racks={names}" if any(racks.values()) else ""
    steps = [f"cluster.add_broker(rack={racks.get(one)!r})" for one in range(count, max(racks) + 1)]
    steps += [f"cluster.remove_broker({one})" for one in range(max(racks)) if one not in racks]
    return f"with pabal.Cluster(brokers={count}{options}) as cluster:", steps


def _creation(layout: Layout | None, broker_count: int) -> str:
    body = "".join(f"    {line}\n" for line in _topics(layout, broker_count))
    return f"\n\ndef create_topics(cluster):\n{body}"


def _topics(layout: Layout | None, broker_count: int) -> list[str]:
    topics = layout.own if layout else []
    steps = []
    for topic in topics[:_MOST_TOPICS]:
        fewest = min(len(state.replicas) for state in topic.partitions)  # Moves add some.
        replicas = [list(state.replicas[:fewest]) for state in topic.partitions]
        steps.append(f"    admin.create_topic({topic.name!r}, replicas={replicas})")
    if len(topics) > _MOST_TOPICS:
        steps.append(f"# These are the first {_MOST_TOPICS} of {len(topics)} topics.")
    if not steps:  # Without a topic, the test would show nothing.
        return [f'cluster.create_topic("test", partitions={broker_count})']
    return ["with cluster.admin() as admin:", *steps]


def _wait(condition: _Condition) -> str:
    return f"cluster.wait_until(lambda: is_served_by(cluster, {_set_text(condition.well)}))"


def _set_text(brokers: set[int]) -> str:
    return f"{{{', '.join(map(str, sorted(brokers)))}}}"
