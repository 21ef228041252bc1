"""The source, the topic and the sink between a table and its copy."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Protocol

from pabal._base.plurals import counted
from pabal._base.real_time import attempts, time_until
from pabal._client.consuming.consumer import read_batches
from pabal._protocol.records import Record, TopicPartition
from pabal._rows.changes import Change
from pabal._rows.decoding import decode
from pabal.admin._internal_topics.clients import Clients
from pabal.connect._config.definition import Definition
from pabal.connect._status import ConnectorFailed, ConnectorStatus
from pabal.connect._tasks.pipeline import decoders_of
from pabal.connect._transforms import ConnectRecord

_Decoder = Callable[[ConnectRecord], ConnectRecord]


class Control(Protocol):
    """What `Connectors` does for a verification."""

    def status(self, name: str) -> ConnectorStatus:
        """Return the state of a connector."""
        ...

    def wait_until_caught_up(self, *names: str, timeout: float) -> None:
        """Return when connectors have copied what is there now."""
        ...

    def _request_snapshot(
        self, name: str, table: str, keys: Iterable[Mapping[str, Any]] | None, *, is_verified: bool
    ) -> None:
        """Have a source send a table again, or some of its rows."""
        ...


@dataclass
class Flow:
    """Waits for two connectors, and tells which rows they have passed on."""

    connectors: Control
    clients: Clients
    source: Definition
    topic: str
    sink: Definition
    timeout: float
    start_deadline: float  # Until then, a worker may be about to take up a new connector.

    def obstacles(self, table: str) -> list[str]:
        """Return why the copy of a table may lack changes although `catch_up` has returned."""
        reasons = []
        for status in map(self.connectors.status, (self.source.name, self.sink.name)):
            name = f"connector {status.name}"
            if status.state == "UNASSIGNED":
                reasons.append(f"no worker runs {name}")
            elif status.state != "RUNNING":
                error = f": {status.error}" if status.error else ""
                reasons.append(f"{name} is {status.state.lower()}{error}")
            elif problem := status.problems.get(table) or status.problems.get(self.topic):
                reasons.append(f"{name} does not copy it: {problem}")
            elif status.rejected:
                reasons.append(f"{name} has rejected {counted(status.rejected, 'record')}")
            elif any("lost_offsets" in task.details for task in status.tasks):
                reasons.append(f"records were deleted before {name} read them")
        return [f"possible cause: {reason}" for reason in reasons]

    def catch_up(self) -> None:
        """Wait until the copy has what the table has now, as far as the connectors run."""
        self._wait_for(self.source.name)
        self._wait_for(self.sink.name)

    def send_again(self, table: str, keys: Iterable[Mapping[str, Any]] | None) -> None:
        """Have the source send or delete the rows with some keys, or send all; wait for that."""
        self.connectors._request_snapshot(self.source.name, table, keys, is_verified=True)
        self.catch_up()

    def mark(self) -> dict[TopicPartition, int]:
        """Return the offsets after the topic's last records."""
        if not self.clients.has_topic(self.topic):
            return {}
        return {at: end or 0 for at, end in self.clients.admin.list_offsets(self.topic).items()}

    def changes_since(
        self, mark: Mapping[TopicPartition, int], until: float
    ) -> Iterator[list[Change]]:
        """Yield the table's changes from a mark until a moment, or until now if that is later."""
        time.sleep(time_until(until))
        self._wait_for(self.source.name)
        ranges = {at: range(mark.get(at, 0), end) for at, end in self.mark().items()}
        if not any(ranges.values()):
            return
        decoders = decoders_of(self.source.options)
        with self.clients.consumer(isolation_level="read_uncommitted") as consumer:
            for records in filter(None, read_batches(consumer, ranges, timeout=self.timeout)):
                yield [_change(record, decoders) for record in records]

    def _wait_for(self, name: str) -> None:
        for _ in attempts(self.start_deadline, 0.01, 0.25):
            if self.connectors.status(name).state != "UNASSIGNED":
                with suppress(ConnectorFailed):  # `obstacles` tells it, if it matters.
                    self.connectors.wait_until_caught_up(name, timeout=self.timeout)
                return


def _change(record: Record, decoders: list[_Decoder]) -> Change:
    plain = ConnectRecord(record.topic, record.value, record.key, list(record.headers))
    for decoder in decoders:
        plain = decoder(plain)
    return decode(plain.key, plain.value, plain.headers)
