"""The source, the topic and the sink between a table and its copy."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Protocol

from pabal.connect.definition import Definition
from pabal.connect.status import ConnectorFailed, ConnectorStatus, UnknownConnector
from pabal.connect.transforms import ConnectRecord
from pabal.internal_topics.clients import Clients
from pabal.real_time import monotonic
from pabal.records import Record, TopicPartition
from pabal.rows.changes import Row
from pabal.rows.decoding import decode

_Decoder = Callable[[ConnectRecord], ConnectRecord]
_START_SECONDS = 2.0  # For a worker to take up a connector that was just created.


class Control(Protocol):
    """What `Connectors` does for a verification."""

    def status(self, name: str) -> ConnectorStatus:
        """Return the state of a connector."""
        ...

    def wait_until_caught_up(self, *names: str, timeout: float) -> None:
        """Return when connectors have copied what is there now."""
        ...

    def snapshot(
        self, name: str, table: str, keys: Iterable[Mapping[str, Any]] | None = None
    ) -> None:
        """Have a source send a table again, or some of its rows."""
        ...


@dataclass
class Pipeline:
    """Waits for two connectors, and tells which rows they have passed on."""

    connectors: Control
    clients: Clients
    source: Definition
    topic: str
    sink: Definition
    timeout: float
    halted: dict[str, str]  # Why connectors cannot catch up, by name. All pipelines share it.

    def obstacles(self) -> list[str]:
        """Return why the copy may lack changes although `catch_up` has returned."""
        names = self.source.name, self.sink.name
        return [self.halted[name] for name in names if name in self.halted]

    def catch_up(self) -> None:
        """Wait until the copy has what the table has now, as far as the connectors run."""
        self._wait_for(self.source.name)
        self._wait_for(self.sink.name)

    def mark(self) -> dict[TopicPartition, int]:
        """Return the offsets after the topic's last records."""
        if not self.clients.has_topic(self.topic):
            return {}
        return {at: end or 0 for at, end in self.clients.admin.list_offsets(self.topic).items()}

    def rows_since(self, mark: Mapping[TopicPartition, int]) -> Iterator[list[Row]]:
        """Yield the old and new rows, or their keys, of the changes from a mark until now."""
        self._wait_for(self.source.name)
        ends = {at: end for at, end in self.mark().items() if end > mark.get(at, 0)}
        if not ends:
            return
        decoders = list(self._decoders())
        with self.clients.consumer(isolation_level="read_uncommitted") as consumer:
            consumer.assign(ends)
            for at in ends.keys() & mark.keys():
                consumer.seek(at, mark[at])
            deadline = monotonic() + self.timeout
            while any(consumer.position(at) < end for at, end in ends.items()):
                if monotonic() > deadline:
                    raise TimeoutError(f"topic {self.topic} was not read to its end in time")
                yield [row for record in consumer.poll(0.1) for row in _rows(record, decoders)]

    def _wait_for(self, name: str) -> None:
        connectors = self.connectors
        try:
            if connectors.status(name).state == "UNASSIGNED" and name not in self.halted:
                with suppress(TimeoutError):
                    connectors.wait_until_caught_up(name, timeout=_START_SECONDS)
            if connectors.status(name).state == "UNASSIGNED":
                self.halted[name] = f"no worker runs connector {name}"
            else:
                connectors.wait_until_caught_up(name, timeout=self.timeout)
        except (ConnectorFailed, UnknownConnector) as error:
            self.halted[name] = str(error)

    def _decoders(self) -> Iterator[_Decoder]:
        options = self.source.options
        for side, converter in reversed(options.converters.items()):
            if converter == "avro":
                from pabal.connect.converters import AvroDecoder

                yield AvroDecoder(side, options.registry_client())


def _rows(record: Record, decoders: list[_Decoder]) -> list[Row]:
    plain = ConnectRecord(record.topic, record.value, record.key, list(record.headers))
    for decoder in decoders:
        plain = decoder(plain)
    change = decode(plain.key, plain.value, plain.headers)
    return [row for row in (change.row, change.before, change.key_fields()) if row]
