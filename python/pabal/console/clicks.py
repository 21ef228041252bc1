"""The faults that were clicked, as a pytest function that repeats them."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from pabal import errors
from pabal.console.source import Source
from pabal.health.layout import Layout, read_layout

if TYPE_CHECKING:
    from pabal.console.breakable import Breakable

__all__ = ["Clicks"]

_LOOK_SECONDS = 1.0
_MOST_TOPICS = 20

_HEAD = "import pabal\n\n\ndef test_faults():\n"
_IS_SERVED_BY = '''

def is_served_by(cluster, brokers):
    """Whether these brokers lead all partitions, and all their replicas are in sync."""
    return all(
        state.leader in brokers and brokers & set(state.replicas) <= set(state.isr)
        for topic in cluster.topics().values()
        for state in topic.describe()
    )
'''
_WRITE = """\
with cluster.producer(acks=1) as producer:
    for name, topic in cluster.topics().items():
        for partition in range(topic.partitions):
            sent = producer.send(name, b"still alive", key=b"test", partition=partition)
            assert sent.result().offset >= 0"""


class Clicks:
    """The steps of the test so far.

    A person waits between clicks and a test does not. So where the cluster had settled before a
    click, the test waits until it has.
    """

    def __init__(self, source: Source) -> None:
        assert source.cluster is not None
        self.cut_off: set[int] = set()
        self._source = source
        self._cluster: Breakable = source.cluster
        self._lock = threading.Lock()  # Puts clicks in an order.
        self._opening = ""
        self._steps: tuple[str, ...] = ()

    @contextmanager
    def recording(self, python: str) -> Iterator[None]:
        """Add a step to the test, unless the block raises."""
        with self._lock:
            try:
                with self._source.new_admin() as admin:
                    layout = read_layout(admin, _LOOK_SECONDS)
            except errors.KafkaError:
                layout = None
            if self._steps:
                opening, before = self._opening, [*self._steps, *self._wait(layout)]
            else:
                opening, before = self._begin(layout)
            yield
            self._opening, self._steps = opening, (*before, python)

    def forget(self) -> None:
        """Let the test begin with the next click."""
        self._steps = ()

    def test(self, layout: Layout | None) -> str:
        """Return the test, which ends with what holds in this layout; empty without clicks."""
        if not (steps := self._steps):
            return ""
        wait = self._wait(layout)
        running = [broker.id for broker in self._cluster.brokers if broker.is_running]
        ending = f"assert [one.id for one in cluster.brokers if one.is_running] == {running}"
        lines = [*steps, *wait, ending, *(_WRITE.splitlines() if wait else ())]
        body = "".join(f"        {line}\n" for line in lines)
        return f"{_HEAD}    {self._opening}\n{body}" + _IS_SERVED_BY * ("is_served_by(" in body)

    def _begin(self, layout: Layout | None) -> tuple[str, list[str]]:
        """The test's cluster has the brokers, topics and outages of this moment."""
        brokers = self._cluster.brokers
        ids = [broker.id for broker in brokers]
        count = max(ids) + 1
        racks = {broker.id: broker.rack for broker in brokers if broker.rack}
        options = f", racks={[racks.get(one, 'gone') for one in range(count)]}" if racks else ""
        opening = f"with pabal.Cluster(brokers={count}{options}) as cluster:"
        steps = [f"cluster.remove_broker({one})" for one in range(count) if one not in ids]
        topics = [one for one in layout.topics.values() if not one.internal] if layout else []
        if topics:
            steps.append("with cluster.admin() as admin:")
        for topic in topics[:_MOST_TOPICS]:
            replicas = [list(state.replicas) for state in topic.partitions]
            steps.append(f"    admin.create_topic({topic.name!r}, replicas={replicas})")
        if len(topics) > _MOST_TOPICS:
            steps.append(f"# These are the first {_MOST_TOPICS} of {len(topics)} topics.")
        for broker in brokers:
            if broker.is_paused or not broker.is_running:
                call = "pause" if broker.is_paused else "stop"
                steps.append(f"cluster.broker({broker.id}).{call}()")
        steps += [f"# Not repeated: {str(fault)!r}" for fault in self._cluster.faults()]
        return opening, steps

    def _wait(self, layout: Layout | None) -> list[str]:
        brokers = self._cluster.brokers
        well = {one.id for one in brokers if one.is_running and not one.is_paused} - self.cut_off
        is_settled = layout is not None and all(
            state.leader in well and well.intersection(state.replicas) <= set(state.isr)
            for topic in layout.topics.values()
            for state in topic.partitions
        )
        if not well or not is_settled:
            return []
        listed = ", ".join(map(str, sorted(well)))
        return [f"cluster.wait_until(lambda: is_served_by(cluster, {{{listed}}}))"]
