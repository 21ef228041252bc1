"""Computes the first rows of a step from the records in a cluster, without writing anything."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Any

from pabal import _core
from pabal._base.arguments import whole
from pabal._base.display import html_table
from pabal._base.real_time import since_1970
from pabal._client.consuming.consumer import read_visible
from pabal.streams._building.catalog import ClusterCatalog
from pabal.streams._building.collations import check_comparisons
from pabal.streams._building.node import Node
from pabal.streams._building.steps import Step
from pabal.streams._failures import FailureHandler
from pabal.streams._live.clients import Clients
from pabal.streams._offline import in_memory
lazy from pabal._client.consuming.consumer import Consumer
lazy from pabal.streams._live.clients import Servers

_log = logging.getLogger("pabal.streams")
_MOST_RECORDS = 100_000  # Of each source.
_RESULT = "head-of-step"  # A topic of the driver.


class Preview(list[Any]):
    """A list of rows that shows as a table in a notebook."""

    def __init__(self, rows: Sequence[Any], frame: _core.Frame) -> None:
        super().__init__(rows)
        self._frame = frame

    def _repr_html_(self) -> str:
        rows = [list(row.values()) for row in self._frame.to_pylist()]
        return html_table("", self._frame.column_names, rows)


def head(node: Node, n: int, servers: Servers | None) -> Preview:
    """Carry out `Flow.head`."""
    program, n = node.program, whole(n, "limit")
    if servers is None and (servers := program.servers) is None:
        raise ValueError(
            "head() needs a cluster: pass bootstrap_servers= to it or to Streams(), or start it"
        )
    options: dict[str, Any] = {
        "topics": [],
        "topic": _RESULT,
        "format": node.format,
        "row_key": None,
        "detailed_types": "",
    }
    steps = program._steps.ordered(Step("sink", "head()", (node.step,), options))
    sources = in_memory.sources_of(steps)

    with (
        Clients(servers, program._started_with) as clients,
        clients.consumer() as consumer,
    ):
        failures = FailureHandler(program, only_logs=True)
        plan = program._plan(steps, failures, ClusterCatalog(clients))
        check_comparisons(steps, clients)
        has_state = bool(plan.stores)
        counts = {topic: len(clients.admin.describe_topic(topic).partitions) for topic in sources}
        driver = _core.Driver(plan, 1, counts, int(since_1970() * 1000), None, False)
        for topic, records in _batches(consumer, counts, first_size=n):
            driver.append(topic, records)
            if not has_state:  # Otherwise a later record may change the first rows.
                driver.settle()
                if len(driver.read(_RESULT, 0)) >= n:
                    break
    driver.finish()

    output = in_memory.Output(node.step.shape.schema, node.format, node.step.shape.is_table)
    frame = output.frame(in_memory.final_values(driver, _RESULT, output)[:n])
    return Preview(in_memory.rows_of(frame, node.format), frame)


def _batches(
    consumer: Consumer, counts: dict[str, int], first_size: int
) -> Iterator[tuple[str, list[in_memory.NewRecord]]]:
    """Yield the records of each topic up to its current end, in batches that grow."""
    for topic, count in counts.items():
        consumer.assign((topic, partition) for partition in range(count))
        records, size = islice(read_visible(consumer), _MOST_RECORDS), max(first_size, 1)
        while batch := list(islice(records, min(size, _MOST_RECORDS))):
            yield topic, [(r.key, r.value, r.headers, r.timestamp, r.partition) for r in batch]
            size *= 2
