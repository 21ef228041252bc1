"""`examine`: the keys of a topic that exists, or of one that is planned."""

import os
from collections.abc import Callable, Iterable
from inspect import signature
from typing import Unpack

from pabal._base.guesses import refuse_keyword
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.backlogs import TO_THE_END
from pabal._partitioning.examination import LIMIT, Examination, examination_of, examined
from pabal._partitioning.key_sources import Key, Weight, tally_of
from pabal._partitioning.placing import count_of, place
from pabal.cluster._topic import Topic, admin_of, scan_of
from pabal.tables._options import FileOptions

__all__ = ["check_file_options", "examine", "readable"]


def examine(
    topic: object,
    partitions: int | None = None,
    *,
    key: Key = None,
    weight: Weight = None,
    partitioner: PartitionerName | Partitioner | None = None,
    key_serializer: Serializer | Format | None = None,
    limit: int = LIMIT,
    **options: Unpack[FileOptions],
) -> Examination:
    """Find a topic's hot keys, its partitioner, and the keys that lie in several partitions.

    It only reads, and works on any Kafka.

    Parameters
    ----------
    topic : Topic
        Such as ``cluster.topic("orders")``. Any other data of `spread` is examined as the topic
        that it would make.
    partitions : int, optional
        A new total. The result then has the groups with unread records of keys that would move.
        For other data than a topic, it is the number of partitions.
    key, weight, key_serializer, **options
        As for `spread`. With ``key``, it shows whether the records with equal fields lie together.
    partitioner : str or callable, optional
        That of the producers from now on; by default the one that is found, or else ``"java"``.
    limit : int
        About the most records to read. A larger topic is sampled at both ends of each partition.

    Examples
    --------
    >>> orders = cluster.create_topic("orders", partitions=3)
    >>> _ = orders.write(range(50), keys=range(50), partitioner="confluent-kafka")
    >>> examine(orders)
    orders: 50 records with 50 keys in 3 partitions
    The busiest partition has ...% of them.
    The placement fits CRC-32. That is the default of librdkafka and confluent-kafka.
    No key lies in several partitions.
    """
    check_file_options(examine, options)
    if isinstance(topic, Topic) and not options:
        scan = scan_of(topic, TO_THE_END.copy())
        return examination_of(admin_of(topic), scan, partitions, partitioner, limit, key, weight)
    if isinstance(topic, str) and key is None and not os.path.isfile(topic):
        raise TypeError("topic must be a cluster.topic(name), not str")
    tallied = tally_of(topic, key, weight, key_serializer, options=options)
    return examined(tallied, place(tallied, count_of(tallied, partitions), partitioner))


def check_file_options(function: Callable[..., object], options: Iterable[str]) -> None:
    """Raise a `TypeError` for a keyword that is neither the function's nor an option of files."""
    for name in options:
        if name not in (known := FileOptions.__annotations__):
            own = [one for one in signature(function).parameters if one != "options"]
            refuse_keyword(function.__name__, name, [*own, *known])


def readable(data: object) -> object:
    """Return the user's data as `tally_of` takes it."""
    return scan_of(data, {}) if isinstance(data, Topic) else data
