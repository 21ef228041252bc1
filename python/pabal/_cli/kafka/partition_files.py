"""The JSON files in which Kafka's tools take a list of partitions or topics."""

import json
from collections.abc import Callable
from typing import Any

from pabal._base.arguments import INT32, text, whole
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.properties import read_text
from pabal.errors import PabalError

__all__ = ["read_partitions", "read_topics"]

_Entry = dict[str, Any]


def read_partitions[Value](
    path: str, example: str, value_of: Callable[[_Entry], Value]
) -> dict[TopicPartition, Value]:
    """The partitions of a file, each with what ``value_of`` takes from its entry.

    The message for an invalid file ends with ``example``.
    """
    return _read(path, example, "partitions", _partition_of, value_of)


def read_topics(path: str, example: str) -> list[str]:
    """The topics of a file. The message for an invalid file ends with ``example``."""
    return [topic for (topic,) in _read(path, example, "topics", _topic_of, lambda _entry: None)]


def _topic_of(entry: _Entry) -> tuple[str]:
    return (text(entry["topic"], "topic"),)


def _partition_of(entry: _Entry) -> TopicPartition:
    return TopicPartition(*_topic_of(entry), whole(entry["partition"], "partition", 0, INT32))


def _read[Key: tuple[object, ...], Value](
    path: str,
    example: str,
    field: str,
    key_of: Callable[[_Entry], Key],
    value_of: Callable[[_Entry], Value],
) -> dict[Key, Value]:
    content = read_text(path)
    try:
        return _values_in(_entries_in(json.loads(content), field), key_of, value_of)
    except (ValueError, RecursionError) as error:
        raise PabalError(f"{path}: {error}; expected {example}") from error


def _entries_in(document: object, field: str) -> list[_Entry]:
    match document:
        case {"version": version} if version != 1:
            raise ValueError(f"version {version!r} is not supported")
        case dict() if isinstance(entries := document.get(field), list):
            return entries
        case _:
            raise ValueError(f'no list of "{field}"')


def _values_in[Key: tuple[object, ...], Value](
    entries: list[_Entry], key_of: Callable[[_Entry], Key], value_of: Callable[[_Entry], Value]
) -> dict[Key, Value]:
    values = {}
    for number, entry in enumerate(entries, 1):
        try:
            key, value = key_of(entry), value_of(entry)
        except KeyError as missing:
            raise ValueError(f"entry {number} has no {missing}") from None
        except (TypeError, ValueError) as error:
            raise ValueError(f"entry {number}: {error}") from error
        if key in values:
            raise ValueError(f"entry {number} repeats {'-'.join(map(str, key))}")
        values[key] = value
    return values
