"""Takes keys in the forms of `pabal.Topic.write`, and returns their bytes and partitions."""

from collections.abc import Iterable
from typing import Any, overload

from pabal._base.arguments import TopicName, text
from pabal._client.producing import partitioners
from pabal._client.serializing.frame_values import column_items, is_instance
from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._rows.frames import library_of

__all__ = ["encoded_keys", "key_items", "partition_for", "partitions_for"]


def key_items(keys: Any, key_serializer: Serializer | Format | None) -> list[Any]:
    """Return one key for each record. The row of a frame with several columns is a dict."""
    if library_of(type(keys)) == "pandas" and getattr(keys, "nlevels", 1) > 1 and all(keys.names):
        keys = keys.to_frame()
    if library_of(type(keys)) not in ("pandas", "polars", "pyarrow") or not hasattr(
        keys, "columns"
    ):
        if getattr(getattr(keys, "dtype", None), "time_unit", "") == "ns":
            keys = keys.to_arrow()  # Polars' own values would lose the nanoseconds.
        elif is_instance(keys, "polars", "Series"):
            return list(keys.to_list())  # Iterating would return each list as a Series.
        return column_items(keys, "keys", keeps_nan=key_serializer is not None)
    names = list(getattr(keys, "column_names", keys.columns))
    columns = [key_items(keys[name], None) for name in names]
    if len(columns) == 1:
        return columns[0]
    return [dict(zip(names, row, strict=True)) for row in zip(*columns, strict=True)]


def encoded_keys(
    keys: list[Any], key_serializer: Serializer | Format | None, topic: str
) -> list[Any]:
    """Return what is hashed for each key. A list of texts and bytes is returned itself."""
    keys = partitioners.serialized_keys(keys, key_serializer, topic)
    kinds = set(map(type, keys))
    if key_serializer is not None or kinds <= {str, bytes, type(None)}:
        return keys
    if kinds <= {int, type(None)}:  # The same bytes, several times as fast.
        return [None if key is None else b"%d" % key for key in keys]
    return [key if _is_array(key) else key_bytes(key) for key in keys]


def _is_array(key: object) -> bool:
    """Return whether a producer would send the key's memory."""
    return hasattr(key, "tobytes") and getattr(key, "ndim", 1) > 0


@overload
def partition_for(key: str | bytes | int, partitions: int) -> int: ...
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
    """Return the partition of a key, or None if the key does not decide it.

    The options are those of `partitions_for`.

    Examples
    --------
    >>> partition_for("AA", 6), partition_for("AA", 6, partitioner="librdkafka")
    (3, 3)
    >>> partition_for("B6", 6), partition_for("B6", 6, partitioner="librdkafka")
    (0, 5)
    """
    return partitions_for(
        [key], partitions, partitioner=partitioner, key_serializer=key_serializer, topic=topic
    )[0]


@overload
def partitions_for(  # pyright: ignore[reportOverlappingOverload]
    keys: Iterable[str | bytes | int], partitions: int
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
    """Return the partition of each key, or None where the key does not decide it.

    Parameters
    ----------
    keys : iterable
        A list, a generator, or a column of NumPy, pandas, Polars or Arrow; a frame for keys of
        several columns. A missing cell is the key None.
    partitions : int
        Number of partitions of the topic.
    partitioner : str or callable
        A client or partitioner from the list in `pabal.explore`. A callable is called like a
        producer's, with None as the value.
    key_serializer : callable, optional
        The producer's. Without it, keys are encoded as by `pabal.Topic.write`.
    topic : str
        The name that a callable partitioner and a serializer with a schema registry get.

    Raises
    ------
    TypeError, pabal.serializers.SerializationError
        For a key that cannot be encoded.

    Examples
    --------
    >>> partitions_for(["AA", b"AA", "DL", "", None], 6)
    [3, 3, 5, 3, None]
    >>> partitions_for(["AA", b"AA", "DL", "", None], 6, partitioner="librdkafka")
    [3, 3, 5, None, None]
    >>> from pabal.serializers import long_serializer
    >>> partitions_for(range(4), 6, key_serializer=long_serializer)
    [5, 0, 0, 1]
    """
    topic = text(topic, "topic")
    data = encoded_keys(key_items(keys, key_serializer), key_serializer, topic)
    return partitioners.partitions_for(data, partitions, partitioner=partitioner, topic=topic)
