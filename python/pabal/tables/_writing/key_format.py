"""Learns from a topic's newest keys how its writers spell them, and which hash places them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from pabal._base.arguments import LOG_END
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.serializing.json_writing import ExactNumber
from pabal._client.settings import PartitionerName
from pabal._keys.placement import explain
from pabal._keys.spelling import Spelling, spelling_in
from pabal._protocol.descriptions import TopicDescription
from pabal._protocol.records import Record
from pabal._rows.json_values import from_json
from pabal.errors import TopicAuthorizationFailedError

_SAMPLE_COUNT = 200
_SAMPLE_BYTES = 1 << 20
_SECONDS = 30.0
_TELLING_COUNT = 20  # So many different keys show a format that a few more records do not change.


class KeyFormat(NamedTuple):
    """What the keys of a topic clearly show. By default, they show nothing."""

    spelling: Spelling | None = None
    partitioner: PartitionerName = "sticky"
    # The key's fields whose rows have numbers such as 250.0, or only integers. In a CSV file, they
    # stay numbers, so that 250.0 finds the row of 250.
    padded_fields: frozenset[str] = frozenset()


class KeySampler:
    """Samples the newest keys of a topic again when other writers may have changed their format."""

    def __init__(self) -> None:
        self._format = KeyFormat()
        self._may_read = True
        self._partition_count = 0
        self._valid_sizes = range(0)  # Sums of the log end offsets.

    def format_of(
        self, topic: TopicDescription, client: Client, login: Mapping[str, Any]
    ) -> KeyFormat:
        """Return the format of the keys in the partitions that have a leader."""
        led = [one.index for one in topic.partitions if one.leader >= 0]
        if not self._may_read:
            return self._format
        try:
            ends = requests.offsets.of_topic(client.within(_SECONDS), topic.name, LOG_END, led)
            size, count = sum(ends.values()), len(topic.partitions)
            if size in self._valid_sizes and count == self._partition_count:
                return self._format
            self._partition_count, self._valid_sizes = count, range(0)
            records = _newest(topic.name, [at for at in led if ends[at]], login)
            self._format = _format_of(records, count)
            is_telling = len({record.key for record in records}) >= _TELLING_COUNT
            self._valid_sizes = range(size, 2 * size if is_telling else size + 1)
        except TopicAuthorizationFailedError:  # A writer need not be allowed to read.
            self._may_read = False
        return self._format

    def note_written(self, count: int) -> None:
        """Note records that were written in the format, and so do not change it."""
        if self._format.spelling:
            sizes = self._valid_sizes
            self._valid_sizes = range(sizes.start + count, sizes.stop + count)


def _newest(topic: str, partitions: list[int], login: Mapping[str, Any]) -> list[Record]:
    if not partitions:
        return []
    from pabal.tables._search.topic_search import newest  # A write without keys does not need it.

    options: dict[str, Any] = {**login, "max_bytes": _SAMPLE_BYTES, "timeout": _SECONDS}
    found = newest(topic=topic, limit=_SAMPLE_COUNT, partitions=partitions, **options)
    return [record for record in found if record.key]


def _format_of(records: Sequence[Record], partition_count: int) -> KeyFormat:
    spelling = spelling_in(records)
    found = KeyFormat(spelling, padded_fields=_padded(records, spelling.names if spelling else ()))
    if partition_count == 1:
        return found
    places = sorted({(record.key or b"", record.partition) for record in records})
    rules, is_certain = explain(places, partition_count)
    # If the topic has grown, its producers go on with their hash. One partition shows none.
    names = {rule.partitioner for rule in rules if rule.partition_count > 1}
    if is_certain and len(names) == 1 and names != {"java"}:
        return found._replace(partitioner=names.pop())
    return found


def _padded(records: Sequence[Record], names: Sequence[str]) -> frozenset[str]:
    columns: dict[str, list[object]] = {}
    for record in records if names else ():
        with suppress(ValueError, TypeError, LookupError):  # A value need not be a row.
            row = from_json(record.value or b"")
            for name, value in {name: row[name] for name in names}.items():
                columns.setdefault(name, []).append(value)
    return frozenset(
        name
        for name, values in columns.items()
        if any(map(_is_padded, values)) or set(map(type, values)) == {int}
    )


def _is_padded(value: object) -> bool:
    return isinstance(value, ExactNumber) or (isinstance(value, float) and value.is_integer())
