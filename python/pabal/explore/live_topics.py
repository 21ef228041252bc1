"""`examine`: the keys of a topic that exists."""

from __future__ import annotations

from pabal._base.guesses import checking_keywords
from pabal.cluster.topic import Topic, admin_of, scan_of
from pabal.partitioning.backlogs import TO_THE_END
from pabal.partitioning.examination import LIMIT, Examination, examination_of
from pabal.settings import PartitionerName

__all__ = ["examine"]


@checking_keywords
def examine(
    topic: Topic,
    partitions: int | None = None,
    *,
    partitioner: PartitionerName | None = None,
    limit: int = LIMIT,
) -> Examination:
    """Find a topic's hot keys, its partitioner, and the keys that lie in several partitions.

    It only reads, and works on any Kafka.

    Parameters
    ----------
    topic : Topic
        Such as ``cluster.topic("orders")``.
    partitions : int, optional
        A new total. The result then has the groups with unread records of keys that would move.
    partitioner : str, optional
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
    if not isinstance(topic, Topic):
        raise TypeError(f"topic must be a cluster.topic(name), not {type(topic).__name__}")
    return examination_of(
        admin_of(topic), scan_of(topic, TO_THE_END.copy()), partitions, partitioner, limit
    )
