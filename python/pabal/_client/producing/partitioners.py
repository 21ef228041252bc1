"""The partitioners of Kafka's clients by name, and the partitions that they give keys.

The core computes them, with the same code as for a producer.
"""

import sys
from collections.abc import Iterable
from typing import Any, get_args, overload

from pabal import _core
from pabal._base.arguments import TopicName, text, whole
from pabal._client.serializing.serializers import Format, Serializer, serialized, serializer_of
from pabal._client.settings import Partitioner, PartitionerName
lazy from pabal._base.deferred_annotations import signature_of
lazy from pabal._client.serializing.frame_values import column_items

__all__ = [
    "MAX_COUNT",
    "check_partitioner",
    "key_partitioner",
    "murmur2",
    "partition_for",
    "partitions_for",
    "serialized_keys",
]

# The most partitions or simulated records, to bound memory. No cluster has as many partitions.
MAX_COUNT = 10_000_000

# How each name that is not librdkafka's own treats keys.
_EQUIVALENTS = {
    "sticky": "murmur2_random",
    "pabal": "murmur2_random",
    "java": "murmur2_random",
    "kafka-python": "murmur2_random",
    "aiokafka": "murmur2_random",
    "librdkafka": "consistent_random",
    "confluent-kafka": "consistent_random",
    "sarama": "fnv1a_random",
    "round_robin": "random",
}


def key_partitioner(name: object) -> _core.KeyPartitioner:
    """Return how the partitioner of this name treats keys.

    Examples
    --------
    >>> key_partitioner("confluent-kafka").name
    'consistent_random'
    """
    names = get_args(PartitionerName)
    if not isinstance(name, str) or name not in names:
        raise ValueError(f"partitioner must be one of {', '.join(names)}; not {name!r}")
    return _core.KeyPartitioner.__members__[_EQUIVALENTS.get(name, name)]


def check_partitioner(function: Partitioner) -> None:
    """Refuse a function that cannot be called as a partitioner, such as one of kafka-python.

    Examples
    --------
    >>> check_partitioner(lambda topic, key, value, partitions: 0)
    """
    try:
        parameters = signature_of(function, follow_wrapped=False)
    except TypeError, ValueError:  # Some native functions have no signature.
        return
    try:
        parameters.bind("topic", b"key", b"value", 1)
    except TypeError:
        raise TypeError(
            f"a partitioner takes four arguments, not {parameters}, and gets key and value as "
            'bytes; write partitioner=lambda topic, key, value, partitions: int(key == b"vip")'
        ) from None


def murmur2(key: str | bytes) -> int:
    """Return Kafka's hash of a key as Java prints it: signed, 32 bits.

    Parameters
    ----------
    key : str or bytes
        A str is hashed as UTF-8.

    Examples
    --------
    >>> murmur2("21")
    -973932308
    >>> murmur2(b"foobar")
    -790332482
    """
    return int.from_bytes(_core.murmur2([key]), sys.byteorder, signed=True)


@overload
def partition_for(key: str | bytes, partitions: int) -> int: ...
@overload
def partition_for(
    key: object,
    partitions: int,
    *,
    partitioner: PartitionerName | Partitioner = ...,
    key_serializer: Serializer | Format | None = ...,
    topic: TopicName = ...,
) -> int | None: ...
def partition_for(
    key: object,
    partitions: int,
    *,
    partitioner: PartitionerName | Partitioner = "java",
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
) -> int | None:
    """Return the partition of a key, or None if the key does not decide it."""
    return partitions_for(
        [key], partitions, partitioner=partitioner, key_serializer=key_serializer, topic=topic
    )[0]


@overload
def partitions_for(  # pyright: ignore[reportOverlappingOverload]
    keys: Iterable[str | bytes], partitions: int
) -> list[int]: ...
@overload
def partitions_for(
    keys: Iterable[object],
    partitions: int,
    *,
    partitioner: PartitionerName | Partitioner = ...,
    key_serializer: Serializer | Format | None = ...,
    topic: TopicName = ...,
) -> list[int | None]: ...
def partitions_for(
    keys: Iterable[object],
    partitions: int,
    *,
    partitioner: PartitionerName | Partitioner = "java",
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
) -> list[Any]:
    """Return the same for each key, which must be one that a producer takes."""
    count = whole(partitions, "partitions", 1, MAX_COUNT)
    given = column_items(keys, "keys", keeps_nan=key_serializer is not None)
    topic = text(topic, "topic")
    data = serialized_keys(given, key_serializer, topic)
    if not callable(partitioner):
        return _core.partitions_for(data, count, key_partitioner(partitioner))
    chosen = [partitioner(topic, _core.bytes_of(key, "key"), None, count) for key in data]
    return [
        None if one is None else whole(one, "the partitioner's result", 0, count - 1)
        for one in chosen
    ]


def serialized_keys(
    keys: list[Any], key_serializer: Serializer | Format | None, topic: str
) -> list[Any]:
    """Return the keys as the serializer writes them; without one, as they are."""
    key_serializer = serializer_of(key_serializer, "key_serializer")
    topic = text(topic, "topic")
    if key_serializer is None:
        return keys
    return [serialized(key_serializer, key, topic, "key") for key in keys]
