"""The way of a source's record to its topic: the transforms, and then the converters."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from pabal._rows import changes
from pabal.connect._api import Offset, Rejected, SourceBatch, SourceRecord
from pabal.connect._config.options import Options
from pabal.connect._tasks.task import Task
from pabal.connect._transforms import ConnectRecord, Transform, encoded, header_list, transformed
lazy from pabal.connect._converters import AvroDecoder, Encoder


@dataclass(slots=True)
class Converted(Offset[Any]):
    """Records for ``topic`` that have passed the pipeline, and the offset after them."""

    topic: str
    records: Sequence[ConnectRecord]


class Pipeline:
    """The transforms and converters of one task."""

    def __init__(self, task: Task) -> None:
        self.rejected: list[tuple[ConnectRecord, str, str]] = []  # With the reason and the stage.
        self._name = task.name
        self._options = task.definition.options
        self._converters = {
            side: name for side, name in self._options.converters.items() if name != "json"
        }
        self._is_text = getattr(task.definition.connector, "is_text", False)
        self.is_empty = not (self._options.transforms or self._converters)

    @cached_property
    def _encoders(self) -> dict[str, Transform]:
        if not self._converters:
            return {}
        registry = self._options.registry_client()
        return {
            side: Encoder(side, name, registry, is_text=self._is_text)
            for side, name in self._converters.items()
        }

    @cached_property
    def _decoders(self) -> list[Callable[[ConnectRecord], ConnectRecord]]:
        return decoders_of(self._options)

    def __call__(self, record: ConnectRecord) -> list[ConnectRecord]:
        """Return what is sent for a record. One that is refused is added to ``rejected``."""
        if self.is_empty:
            return [record]
        try:
            results = transformed(record, [*self._options.transforms, *self._encoders.values()])
        except Rejected as rejected:
            self.rejected.append((record, rejected.reason, "TRANSFORMATION"))
            return []
        return [one if one.topic == record.topic else self._signed(one) for one in results]

    def _signed(self, record: ConnectRecord) -> ConnectRecord:
        """Name the connector in a routed change: others may route their tables there too."""
        if changes.TABLE not in dict(record.headers):
            return record
        name = {changes.CONNECTOR: self._name.encode()}
        return replace(record, headers=changes.with_headers(record.headers, name))

    def as_json(self, record: ConnectRecord) -> ConnectRecord:
        """Undo the converters, or raise `Rejected`."""
        for decoder in self._decoders:
            record = decoder(record)
        return record

    def with_converted_value(self, record: ConnectRecord) -> ConnectRecord:
        """Convert only the value of a record."""
        encoder = self._encoders.get("value")
        return transformed(record, [encoder])[0] if encoder else record


def decoders_of(options: Options) -> list[Callable[[ConnectRecord], ConnectRecord]]:
    """Return the steps that turn a connector's records into JSON. The value's types prevail."""
    sides = [side for side, name in reversed(options.converters.items()) if name == "avro"]
    if not sides:
        return []
    registry = options.registry_client()
    return [AvroDecoder(side, registry) for side in sides]


def records_of(item: SourceRecord[Any] | SourceBatch[Any]) -> Iterator[ConnectRecord]:
    """Yield the records of an item as transforms see them."""
    headers = header_list(item.headers)
    if isinstance(item, SourceRecord):
        value, key = encoded(item.value), encoded(item.key)
        yield ConnectRecord(item.topic, value, key, headers, item.timestamp, item.partition)
        return
    keys = [None] * len(item.values) if item.keys is None else item.keys
    for each, its_key in zip(item.values, keys, strict=True):
        yield ConnectRecord(item.topic, encoded(each), encoded(its_key), headers)
