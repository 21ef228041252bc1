"""Looks after a source whose topic has the same key with different bytes.

A key's bytes include its schema or the schema's id, and the way in which its writer spells it. They
choose the partition, so the old records of a key may be in another partition than the new ones, and
be read later. After a change of the schema, a table therefore orders its updates by their time. Two
spellings are refused instead, because other writers' timestamps may be times of events.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace

from pabal import errors
from pabal._keys.equal_keys import has_two_spellings, pattern_of
from pabal._protocol.records import Record
from pabal._rows.changes import POSITION
from pabal._rows.decoding import key_text
from pabal._rows.layout import KEY_COLUMNS
from pabal._rows.topic_types import outer_records
from pabal.registry._schemas.schema_ids import registry_of
from pabal.streams._building.steps import Step
from pabal.streams._functions.key_order import KeyOrder
from pabal.streams._live.clients import Clients
from pabal.tables._expressions.functions import record

__all__ = ["ordered_across_key_schemas"]

_SAMPLE_OFFSETS = 8  # At each end of a partition. Some may be the markers of transactions.
_TIMEOUT_MS = 2000  # A partition without a leader must not hold up the start.
_OWN_HEADERS = {POSITION, KEY_COLUMNS}
_NOT_ORDERED = (
    "the keys of {} have several schemas or spellings, so a table with everywhere=True may keep an "
    "outdated row; read it without that option"
)
_NO_MATCH = (
    "{0} had no keys at the start, and spells them otherwise than the other side of its join; read "
    "both sides with key=, and start over with `pabal streams reset`"
)
_TWO_SPELLINGS = 'the keys of {} have two spellings, such as 1 and {{"id":1}}, '
_OUTDATED_ROW = _TWO_SPELLINGS + (
    "which are in different partitions, so its table may keep an outdated row; give the table "
    "time=record.timestamp"
)
_TWO_KEYS = _TWO_SPELLINGS + (
    "so results may have two rows for one key; pass key= with the key's columns to compare their "
    "values, or key=bytes if they are different keys. If a stream has added to the program's "
    "state, also run `pabal streams reset`"
)


def ordered_across_key_schemas(
    step: Step, clients: Clients, joins_match: Callable[[Clients], bool], *, is_key_used: bool
) -> Step:
    """Return a table's source with ``time=`` if its keys need that, or else on guard for it.

    ``joins_match`` says whether the plan's joins suit the keys that the topics have by then.
    """
    options = step.options
    if step.kind != "source" or not (options["is_table"] or is_key_used):
        return step
    topic, sample = options["topic"], list[Record]()
    if not options["key"]:
        if options["is_key_declared"]:
            return step
        # Without a sample, the source makes up for it at its first key.
        hasty = {**clients.given, "default_api_timeout_ms": _TIMEOUT_MS}
        with suppress(errors.PabalError, TimeoutError), Clients(clients.servers, hasty) as readers:
            sample = _sample(readers, topic)
        return _watching(step, sample, _TWO_KEYS.format(topic), clients, joins_match)
    is_in_log_order = options["is_table"] and options["time"] is None
    if not is_in_log_order or _partition_count(clients, topic) <= 1:
        return step
    translation = options["translator"]
    deserializer = translation.key_deserializer
    registry = translation.registry if deserializer is None else registry_of(deserializer)
    key = {field.name: field.type for field in options["key"]}
    order = KeyOrder(topic, key, has_schema_ids=registry is not None)
    sample = _sample(clients, topic)
    schemas = {order.schema_of(one.key) for one in sample if one.key is not None}
    # A transform may change the types of the rows, but not those that their deletes declare.
    rows = (dict(one.headers) for one in sample if one.value is not None)
    if len(schemas) > 1 or len({*map(order.spelling_of, rows)} - {()}) > 1:
        if options["is_global"]:
            raise ValueError(_NOT_ORDERED.format(topic))
        return replace(step, options={**options, "time": record.timestamp})
    step = replace(step, options={**options, "translator": replace(translation, key_order=order)})
    error = (_NOT_ORDERED if options["is_global"] else _OUTDATED_ROW).format(topic)
    return _watching(step, sample, error, clients, joins_match)


def _watching(
    source: Step,
    sample: Sequence[Record],
    error: str,
    clients: Clients,
    joins_match: Callable[[Clients], bool],
) -> Step:
    """Refuse a sample whose keys have two spellings, and have the source stop at a second one."""
    if _is_respelled_safely(sample):
        return source
    keys, topic = [one.key for one in sample if one.key], source.options["topic"]
    if has_two_spellings(keys):
        raise ValueError(error)
    checked: set[str] = set()

    def check_first_key(key: bytes) -> str:
        """Make up for the checks of the start, since a task sees only its own partition."""
        if (spelling := pattern_of(key_text(key))) in checked:
            return ""
        try:
            with Clients(clients.servers, clients.given) as readers:
                later, do_joins_match = _sample(readers, topic), joins_match(readers)
        except (errors.PabalError, TimeoutError) as failure:
            return f"the first keys of {topic} cannot be checked: {failure}; start it again"
        keys = [key, *(one.key for one in later if one.key)]
        if has_two_spellings(keys) and not _is_respelled_safely(later):
            return error
        if not do_joins_match:
            return _NO_MATCH.format(topic)
        checked.add(spelling)
        return ""

    watch = {"needs_one_spelling": True, "spelling_error": error}
    first = {"example_key": keys[0] if keys else b"", "check_first_key": check_first_key}
    return replace(source, options={**source.options, **watch, **first})


def _is_respelled_safely(sample: Sequence[Record]) -> bool:
    """When pabal's sources and programs respell a key, they delete the old spelling."""
    return bool(sample) and all(_OWN_HEADERS & dict(one.headers).keys() for one in sample)


def _sample(clients: Clients, topic: str) -> list[Record]:
    partitions = range(_partition_count(clients, topic))
    return list(outer_records(clients, topic, partitions, _SAMPLE_OFFSETS)) if partitions else []


def _partition_count(clients: Clients, topic: str) -> int:
    try:
        return len(clients.admin.describe_topic(topic).partitions)
    except errors.UnknownTopicOrPartitionError:
        return 0
