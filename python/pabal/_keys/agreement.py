"""Tells whether the keys that a call is about to send agree with those of their topic.

`Topic.write`, ``pabal produce`` and the console refuse a `Disagreement`, each in its own words.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from pabal._client.settings import PartitionerName
from pabal._keys.look import Look
from pabal._keys.placement import CLEAR_SHARE, HASHES, Place, Rule, explain, fit
from pabal._keys.spelling import BARE, Spelling
from pabal._protocol.partitions import TopicDescription
from pabal._rows.json_values import from_json

EXAMPLE_COUNT = 200  # So many of a call's first keys are compared with the topic's.
_TELLING_COUNT = 20  # Records whose keys show a spelling that a few more records do not change.

# The looks that have clearly agreed, by the id of their topic, with its number of partitions.
_AGREED: dict[str, tuple[int, Look]] = {}


@dataclass(frozen=True)
class Intent:
    """What a call is about to do with its keys, as far as no argument has settled that."""

    keys: Mapping[bytes, object] = field(default_factory=dict)  # As they were given, by bytes.
    fields: Sequence[str] = ()  # Of which the keys are made, if they are known.
    is_hashed: bool = False  # The default partitioner places them.
    kept: Sequence[Place] = ()  # Copied records that keep their partitions.
    padded_fields: Collection[str] = ()  # Columns of CSV that stay text for a cell such as 250.0.


class Disagreement(NamedTuple):
    """What a topic clearly has, where a call would do something else."""

    spelling: Spelling | None = None
    key: object = None  # One that this spelling would give other bytes.
    partitioner: PartitionerName | None = None
    number_field: str | None = None  # It has numbers in the topic, and text in the call.

    def cause(self, topic: str) -> str:
        """Return the first half of the refusal."""
        facts = []
        if spelling := self.spelling:
            facts.append(_how(spelling))
        if self.number_field:
            facts.append(f"have numbers in {self.number_field}, where a cell like 250.0 is text")
        if self.partitioner:
            facts.append("are placed by {}, {}".format(*HASHES[self.partitioner]))
        return (
            f"the keys of {topic} {', and '.join(facts)}, so these records would not replace or "
            "follow the earlier ones of their keys"
        )


def _how(spelling: Spelling) -> str:
    if spelling.form == "binary":
        return f"are Java's {spelling.example}s"
    return (
        "have JsonConverter's schema" if any(spelling.around) else f"look like {spelling.example}"
    )


def given_keys(
    keys: Sequence[bytes | None], fields: Sequence[str], known: Mapping[bytes, object]
) -> dict[bytes, object]:
    """Return the first keys for an `Intent`. Those that are not ``known`` were text or fields."""
    found: dict[bytes, object] = {}
    for key in islice(dict.fromkeys(filter(None, keys[: 10 * EXAMPLE_COUNT])), EXAMPLE_COUNT):
        try:
            found[key] = (
                known[key] if key in known else from_json(key) if fields[1:] else key.decode()
            )
        except ValueError:
            found[key] = key
    return found


def disagreement(
    intent: Intent, topic: TopicDescription, take_look: Callable[[], Look]
) -> Disagreement | None:
    """Return what speaks against a call. It looks unless an earlier look has clearly agreed."""
    count = len(topic.partitions)
    asks_spelling = bool(intent.keys or intent.padded_fields)
    asks_hash = count > 1 and bool(intent.is_hashed or intent.kept)
    if not (asks_spelling or asks_hash):
        return None

    def is_clear(look: Look) -> bool:
        shows_spelling = look.record_count >= _TELLING_COUNT and (
            sum(one.key_count for one in look.families[:1]) >= CLEAR_SHARE * look.key_count
        )
        shows_hash = look.placement.prevailing is not None
        return (shows_spelling or not asks_spelling) and (shows_hash or not asks_hash)

    known_count, known = _AGREED.get(topic.id, (0, Look()))
    if known_count == count and is_clear(known) and not _compared(intent, known, count):
        return None
    look = take_look()
    found = _compared(intent, look, count)
    if not found and is_clear(look) and topic.id.strip("A"):  # Old brokers give each topic zeros.
        _AGREED[topic.id] = count, look._replace(keys=frozenset())
    return found


def forget(topic_id: str) -> None:
    """Have the next write look at a topic again."""
    _AGREED.pop(topic_id, None)


def _compared(intent: Intent, look: Look, partition_count: int) -> Disagreement | None:
    found = Disagreement(
        *_other_spelling(intent, look),
        _other_hash(intent, look, partition_count),
        min(look.number_fields.intersection(intent.padded_fields), default=None),
    )
    return found if found != Disagreement() else None


def _other_spelling(intent: Intent, look: Look) -> tuple[Spelling | None, object]:
    """Find a key that would get other bytes if it were spelled like most of the topic's keys."""
    families = [
        family
        for family in look.families
        if family.spelling != BARE and (not intent.fields or family.spelling.fits(intent.fields))
    ]
    for own, key in intent.keys.items() if families else ():
        others = [family for family in families if family.essential(key) != own]
        if not others or sum(one.key_count for one in others) < CLEAR_SHARE * look.key_count:
            continue
        # The call may be about one of the few keys that disagree with the rest.
        if own not in look.keys or any(one.spelling(key) in look.keys for one in others):
            return others[0].spelling, key
    return None, None


def _other_hash(intent: Intent, look: Look, partition_count: int) -> PartitionerName | None:
    name = look.placement.prevailing
    if name is None or (intent.is_hashed and name != "java"):
        return name
    key_count = len({key for key, _ in intent.kept})
    fitting = [one for one in HASHES if fit(intent.kept, Rule(one, partition_count)) == key_count]
    if name in fitting:
        return None
    return (
        name
        if fitting or explain(intent.kept, partition_count).prevailing not in (None, name)
        else None
    )
