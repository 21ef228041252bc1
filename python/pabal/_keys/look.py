"""Looks at a topic's newest records, to tell how its keys are spelled and placed.

What a look shows never chooses bytes or a partition for a single call. `agreement` refuses a write
with it, and `followed` lets a new source or program record it.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from pabal._base.real_time import monotonic, time_until
from pabal._client.consuming.consumer import Consumer, poller_of
from pabal._client.consuming.ranges import RangeReader
from pabal._client.interruptions import is_from_handler
from pabal._client.requests import Client
from pabal._client.requests.offsets import Span, spans
from pabal._client.requests.results import Results
from pabal._client.serializing.json_writing import ExactNumber
from pabal._client.steps import run_steps
from pabal._keys.placement import Placement, explain
from pabal._keys.spelling import Spelling, is_integer, spelling_of, with_kinds
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal._protocol.records import Record
from pabal._rows.json_values import from_json
from pabal._rows.layout import layout_of
from pabal.errors import PabalError, TopicAuthorizationFailedError

_RECORD_COUNT = 200
_MOST_PARTITIONS = 32
_MOST_BYTES = 8 << 20
_HASTY_SECONDS = 2.0
_CONSUMER = {
    "isolation_level": "read_uncommitted",  # An open transaction would hold the read up.
    "max_partition_fetch_bytes": 1 << 16,
    "fetch_max_wait_ms": 2,
}


class Family(NamedTuple):
    """The keys of a look that have one spelling."""

    spelling: Spelling
    key_count: int
    # The same, but without the kind of a field that has only names. A number in such a field is
    # another key, and no other spelling of one.
    essential: Spelling


class Look(NamedTuple):
    """What some records of a topic show of its keys."""

    record_count: int = 0  # Of those with a key.
    key_count: int = 0
    keys: frozenset[bytes] = frozenset()
    families: tuple[Family, ...] = ()  # The largest first.
    placement: Placement = Placement()
    # The key's fields whose rows have numbers such as 250.0, or only integers.
    number_fields: frozenset[str] = frozenset()

    @classmethod
    def of(cls, records: Iterable[Record], partition_count: int) -> Look:
        """Return what these records show."""
        keyed = [record for record in records if record.key]
        newest = {record.key or b"": record for record in keyed}
        places = sorted({(record.key or b"", record.partition) for record in keyed})
        families = _families(newest)
        names = families[0].spelling.names if families else ()
        placement = explain(places, partition_count)
        numbers = _number_fields(keyed, names)
        return cls(len(keyed), len(newest), frozenset(newest), families, placement, numbers)


def hasty_look(client: Client, login: Mapping[str, Any], topic: TopicDescription) -> Look:
    """Return what the brokers show within two seconds. A writer need not be allowed to read."""

    def consumer(**settings: Any) -> Consumer:
        return Consumer(**login, **settings, allow_auto_create_topics=False)

    deadline, records = monotonic() + _HASTY_SECONDS, list[Record]()
    try:
        # A silent broker costs half of the time, and the others' partitions are still read.
        logs = _logs(client.without_retries(_HASTY_SECONDS / 2), topic).found
        records += _newest(consumer, logs, deadline)
    except (PabalError, TimeoutError) as error:
        if is_from_handler(error):
            raise
    return Look.of(records, len(topic.partitions))


def patient_look(
    client: Client, consumer: Callable[..., Consumer], topic: TopicDescription, seconds: float
) -> Look:
    """Return a whole look, or raise an error. It is empty if the user may not read the topic."""
    with suppress(TopicAuthorizationFailedError):
        logs = _logs(client.patient(seconds), topic).all()
        return Look.of(_newest(consumer, logs, monotonic() + seconds), len(topic.partitions))
    return Look()


def _logs(client: Client, topic: TopicDescription) -> Results[TopicPartition, Span]:
    leaders = {TopicPartition(topic.name, one.index): one.leader for one in topic.partitions}
    return spans(client, leaders, leaders)


def _newest(
    new_consumer: Callable[..., Consumer],
    logs: Mapping[TopicPartition, Span],
    deadline: float,
) -> Iterable[Record]:
    """Yield the last records of some partitions."""
    filled = sorted(one for one, (start, end) in logs.items() if start < end)
    if not filled:
        return
    chosen = filled[:: -(-len(filled) // _MOST_PARTITIONS)]
    count, size_bytes = _RECORD_COUNT // len(chosen), 0
    consumer = new_consumer(**_CONSUMER)
    try:
        poller = poller_of(consumer)
        reader = RangeReader(poller, _HASTY_SECONDS + time_until(deadline))
        reader.move_on({one: range(*logs[one])[-count:] for one in chosen})
        while not reader.is_done and size_bytes < _MOST_BYTES:
            if not time_until(deadline):
                raise TimeoutError(f"the newest keys of {chosen[0].topic} did not arrive in time")
            for record in run_steps(
                poller.core, reader.advance(lambda: poller.take_records(count))
            ):
                size_bytes += len(record.value or b"")
                yield record
    finally:
        consumer.close(0)


def _families(records: Mapping[bytes, Record]) -> tuple[Family, ...]:
    members: defaultdict[Spelling, dict[bytes, list[Any]]] = defaultdict(dict)
    for key in records:
        if found := spelling_of(key):
            members[found[0]][key] = found[1]
    families = []
    for shape, keys in members.items():
        if shape.size_bytes == 8 and _have_one_schema_id(keys):
            continue
        spelling = with_kinds(shape, keys.values())
        declared = {_declared_names(records[key]) for key in keys} - {()}
        if not spelling.names and [*map(len, declared)] == [len(spelling.kinds)]:
            spelling = replace(spelling, names=declared.pop())
        columns = zip(spelling.kinds, zip(*keys.values(), strict=True), strict=False)
        kinds = tuple(kind if any(map(is_integer, values)) else None for kind, values in columns)
        families.append(Family(spelling, len(keys), replace(spelling, kinds=kinds)))
    return tuple(sorted(families, key=lambda family: -family.key_count))


def _have_one_schema_id(keys: Iterable[bytes]) -> bool:
    """Tell short keys of a registry's schema from Java's longs."""
    first, *others = {key[:5] for key in keys}
    return not others and first[:3] == bytes(3) and any(first)


def _declared_names(record: Record) -> tuple[str, ...]:
    with suppress(ValueError):
        return tuple(layout_of(record.headers).key)
    return ()


def _number_fields(records: Sequence[Record], names: Sequence[str]) -> frozenset[str]:
    columns: defaultdict[str, list[object]] = defaultdict(list)
    for record in records if names else ():
        with suppress(ValueError, TypeError, LookupError):  # A value need not be a row.
            row = from_json(record.value or b"")
            for name, value in {name: row[name] for name in names}.items():
                columns[name].append(value)
    return frozenset(
        name
        for name, values in columns.items()
        if any(map(_is_padded, values)) or set(map(type, values)) == {int}
    )


def _is_padded(value: object) -> bool:
    return isinstance(value, ExactNumber) or (isinstance(value, float) and value.is_integer())
