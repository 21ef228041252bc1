"""Whether equal keys of two topics meet in the same partition, and at the same member."""

import heapq
import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from pabal._base.arguments import GroupName, named, text
from pabal._base.display import percent
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.serializing.key_bytes import key_bytes, key_data
from pabal._keys.placement import HASHES
from pabal._partitioning.differences import Differences
from pabal._partitioning.distribution import Plan, Spread, plan_of, spread_of, with_plan
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_sources import Key, tally_of
from pabal._partitioning.members import assigned
from pabal._partitioning.placing import Placed, as_read
from pabal._partitioning.subjects import fitting_hash
from pabal.cluster._topic import Topic, admin_of
from pabal.explore._live_topics import readable

__all__ = ["KEYS_SHOWN", "pairing_of"]

KEYS_SHOWN = 16

_Readers = Mapping[tuple[str, int], str]  # The member of each partition of each topic.


class _Key(NamedTuple):
    """A key in one topic."""

    shown: Any
    records: int
    partitions: frozenset[int | None]
    spellings: frozenset[bytes | None]


class _Side(NamedTuple):
    """One of the two topics."""

    name: str
    spread: Spread
    placed: Placed
    keys: dict[object, _Key]  # By value.

    @property
    def size(self) -> int:
        """The number of partitions."""
        return self.placed.partition_count


def pairing_of(
    first: object,
    second: object,
    key: Key,
    consumers: int,
    assignor: str | None,
    group: GroupName | None,
) -> tuple[Any, ...]:
    """Return the fields of the `Comparison` of two topics."""
    one, other = _side(first, key, "first"), _side(second, key, "second")
    if one.name == other.name:
        one, other = one._replace(name="first"), other._replace(name="second")
    shared = {
        value: (own, other.keys[value]) for value, own in one.keys.items() if value in other.keys
    }
    apart = [pair for pair in shared.values() if not _is_together(*pair)]
    causes = dict(_causes(one, other, list(shared.values()), apart))
    both, keys = f"{one.name} and {other.name}", counted(len(shared), "common key", commas=True)
    if not shared:
        verdict = [f"{both} have no key in common, so no key can meet."]
    elif apart:
        lie = "lies" if len(apart) == 1 else "lie"
        verdict = [f"{both} are not co-partitioned: {len(apart):,} of {keys} {lie} apart."]
    elif causes:
        verdict = [f"{both} are not co-partitioned: their {keys} meet only by chance."]
    else:
        verdict = [f"{both} are co-partitioned: equal keys have the same partition ({keys})."]
    verdict += causes.values()
    share = None
    if reading := _readers(first, second, one, other, consumers, assignor, group):
        who, readers = reading

        def meets(own: _Key, theirs: _Key) -> bool:
            members = {readers.get((one.name, at)) for at in own.partitions if at is not None}
            members |= {readers.get((other.name, at)) for at in theirs.partitions if at is not None}
            is_decided = None not in own.partitions | theirs.partitions
            return is_decided and len(members) == 1 and None not in members

        share = sum(meets(*pair) for pair in shared.values()) / (len(shared) or 1)
        verdict.append(f"In {who}, {percent(share)} of these keys meet at the same member.")
        pairs = range(min(one.size, other.size))
        kept = sum(readers.get((one.name, at)) == readers.get((other.name, at)) for at in pairs)
        if kept < len(pairs) and one.size == other.size:
            causes["assignor"] = (
                f"The assignor gives {len(pairs) - kept:,} of {len(pairs):,} pairs of partitions "
                'to two members. Use "range", which keeps partitions of the same number together.'
            )
            verdict.append(causes["assignor"])
    hottest = heapq.nlargest(KEYS_SHOWN, shared.values(), key=lambda pair: pair[0].records)
    return (
        {one.name: one.spread, other.name: other.spread},
        Differences.of({own.shown: _places(own, theirs) for own, theirs in apart}),
        sum(own.records for own, _ in apart),
        len(shared),
        tuple((own.shown, own.records, _places(own, theirs)) for own, theirs in hottest),
        causes,
        share,
        tuple(verdict),
    )


def _side(data: object, key: Key, position: str) -> _Side:
    if isinstance(data, Topic):
        placed = as_read(tally_of(readable(data), key))
        data = with_plan(spread_of(placed), Plan(placed))
    if not isinstance(data, Spread) or (known := plan_of(data).placed) is None:
        raise TypeError(
            f"the {position} of two topics must be a cluster.topic(name) or a plan such as "
            f"spread(keys, 12), not {type(data).__name__}"
        )
    keys: dict[object, _Key] = {}
    for shown, given, sent, records, index in zip(
        known.keys,
        known.originals or known.keys,
        known.serialized,
        known.counts,
        known.partitions,
        strict=True,
    ):
        if given is not None:
            old = keys.get(value := _value(given)) or _Key(shown, 0, frozenset(), frozenset())
            places, spellings = old.partitions | {index}, old.spellings | {key_bytes(sent)}
            keys[value] = _Key(old.shown, old.records + records, places, spellings)
    return _Side(known.topic, data, known, keys)


def _value(key: object) -> object:
    """Returns what is equal for the keys that a person would call equal, whatever their bytes."""
    if isinstance(key, bytes):
        if len(key) in (4, 8) and not _is_text(key):  # Java's integers.
            return b"%d" % int.from_bytes(key, "big", signed=True)
        if key[:1] not in (b"{", b"[", b'"'):
            return key
        with suppress(ValueError, RecursionError):
            key = json.loads(key)
    elif isinstance(key, str):
        return _value(key.encode()) if key[:1] in '{["' else key.encode()
    if isinstance(key := key_data(key), dict):
        if key.keys() == {"schema", "payload"}:  # As Kafka Connect writes it.
            return _value(key["payload"])
        if len(key) == 1:
            return _value(*key.values())
        return frozenset((name, key_bytes(item)) for name, item in key.items())
    return key_bytes(key)


def _is_text(key: bytes) -> bool:
    return key.decode(errors="surrogateescape").isprintable()


def _is_together(own: _Key, theirs: _Key) -> bool:
    return len(both := own.partitions | theirs.partitions) == 1 and None not in both


def _places(own: _Key, theirs: _Key) -> tuple[int | None, ...]:
    """A key in several partitions has none of its own."""
    return tuple(
        None if len(at) > 1 else next(iter(at)) for at in (own.partitions, theirs.partitions)
    )


def _causes(
    one: _Side, other: _Side, shared: list[tuple[_Key, _Key]], apart: list[tuple[_Key, _Key]]
) -> Iterator[tuple[str, str]]:
    """Yields why keys lie apart, or why further keys would."""
    rules = [_rule(side) for side in (one, other)]
    grown = [
        side.name for side, (_, has_grown) in zip((one, other), rules, strict=True) if has_grown
    ]
    if one.size != other.size:
        sizes = f"{one.name} has {one.size:,}, and {other.name} has {other.size:,}"
        yield "partitions", f"The number of partitions differs: {sizes}."
    elif grown and apart:
        yield "partitions", f"The number of partitions of {grown[0]} grew after keys were written."
    if max(one.size, other.size) == 1:
        return
    spelled = [pair for pair in shared if len(pair[0].spellings | pair[1].spellings) > 1]
    has_other_bytes = any(not _is_together(*pair) for pair in spelled)
    (first, _), (second, _) = rules
    is_unexplained = apart and one.size == other.size and not grown and not has_other_bytes
    if is_unexplained or (first and second and first != second and (apart or len(shared) < 20)):
        first, second = (name or "an unknown rule" for name in (first, second))
        uses = f"{one.name} uses {first}, and {other.name} uses {second}"
        if first == second:
            yield "hash", f"Both use {first}, which does not give each key one partition."
        else:
            yield "hash", f"The hash differs: {uses}. Give all producers the same partitioner."
    if has_other_bytes:
        own, theirs = next(pair for pair in spelled if not _is_together(*pair))
        examples = " and ".join(
            map(key_text, sorted(own.spellings | theirs.spellings, key=repr)[:2])
        )
        way = "Encode the keys alike. With a registry, they also need the same schema id."
        yield "bytes", f"Equal keys have different bytes, such as {examples}. {way}"


def _rule(side: _Side) -> tuple[str, bool]:
    """Returns the name of a topic's hash, if it is known, and whether the topic has grown."""
    placed = side.placed
    if name := placed.partitioner:
        for known, (hash_name, _) in HASHES.items():
            with suppress(ValueError):  # The name of a function.
                if _family(name) == _family(known):
                    return hash_name, False
        return name, False
    return fitting_hash(placed)


def _family(partitioner: str) -> str:
    """Partitioners of one family differ only for records without a key."""
    return key_partitioner(partitioner).name.removesuffix("_random")


def _readers(
    first: object,
    second: object,
    one: _Side,
    other: _Side,
    consumers: int,
    assignor: str | None,
    group: GroupName | None,
) -> tuple[str, _Readers] | None:
    """Returns the group in words, and the member of each partition; None if there is no group."""
    if group is not None:
        if not (isinstance(first, Topic) and isinstance(second, Topic)) or consumers or assignor:
            raise TypeError("group is for two real topics; for a plan, pass consumers= instead")
        name = text(named(group), "group")
        if not (members := requests.groups.describe(admin_of(first).within(30.0), name).members):
            raise ValueError(
                f"group {name} has no members now; for a plan, pass consumers= instead"
            )
        labels = {first.name: one.name, second.name: other.name}
        return f"group {name}", {
            (labels[topic], index): member.id
            for member in members
            for topic, index in member.assignment
            if topic in labels
        }
    planned = plan_of(one.spread).group or plan_of(other.spread).group
    consumers = consumers or (len(planned.members) if planned else 0)
    if not consumers:
        if assignor:
            raise TypeError("an assignor needs members: pass consumers= too")
        return None
    assignor = assignor or (planned.assignor if planned else "range")
    found = assigned(assignor, {one.name: one.size, other.name: other.size}, consumers)
    who = f"a group of {consumers:,} with the assignor {assignor}"
    if assignor not in ("range", "roundrobin"):
        who += ", whose result depends on the order in which the members join"
    return who, {partition: member for member, own in found.items() for partition in own}
