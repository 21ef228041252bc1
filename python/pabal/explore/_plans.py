"""Plans for a topic: the load of its partitions, consumers and brokers, and its growth."""

from collections.abc import Iterable, Sequence
from typing import Unpack

from pabal._base.arguments import TopicName, whole
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.producing.partitioners import MAX_COUNT
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.capacity import RECORD_OVERHEAD, Layout, planned_layout, positive
from pabal._partitioning.distribution import Plan, Spread, spread_of, with_plan
from pabal._partitioning.growth import Growth, growth_of
from pabal._partitioning.key_sources import Key, Weight, tally_of
from pabal._partitioning.members import AssignorName, group_of
from pabal._partitioning.pace import Pace
from pabal._partitioning.placing import Placed, count_of, place
from pabal._partitioning.topic_counts import BYTES
from pabal.cluster._racks import rack_names
from pabal.cluster._topic import Topic, admin_of
from pabal.explore._live_topics import check_file_options, readable
from pabal.tables._options import FileOptions

__all__ = ["add_partitions", "spread"]

_MOST_BROKERS = 1000


def spread(
    keys: object,
    partitions: int | None = None,
    *,
    key: Key = None,
    weight: Weight = None,
    partitioner: PartitionerName | Partitioner | None = None,
    consumers: int = 0,
    assignor: AssignorName = "range",
    brokers: int | None = None,
    racks: Iterable[str] | None = None,
    replicas: int | None = None,
    rate: float | None = None,
    work: Duration | None = None,
    retention: Duration | None = None,
    record_size: float | str | None = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
    **options: Unpack[FileOptions],
) -> Spread:
    """Count the records of each partition, and the load of each consumer and broker.

    Parameters
    ----------
    keys : iterable, frame, path or Topic
        A key for each record, as for `partitions_for`; or counted keys, such as a dict or
        ``value_counts()``; or a frame, dicts or a file; or a topic. A table is counts if it has
        nothing but its key and a column ``count``, ``len`` or ``proportion``.
    partitions : int
        Their number. Without it and ``partitioner``, a topic's keys stay where they are.
    key : str or list of str, optional
        The column that is the key, or several. For a topic, these are fields of its values.
    weight : str or iterable of float, optional
        The column with each record's cost or size, or a number for each key in a list.
        ``"bytes"`` measures the records. Without a weight, all records count alike. ``1`` says
        so for a table that has a column such as ``count``.
    partitioner : str or callable, optional
        A client from the list in `pabal.explore`; by default that of the topic, or else ``"java"``.
        A callable is called for each record, as by a producer. Its value is None if the data has
        only keys.
    consumers : int
        The members of a group that reads the topic.
    assignor : str
        Theirs: ``"range"``, ``"roundrobin"``, ``"sticky"``, ``"cooperative-sticky"``, or
        ``"uniform"``, which is the default of the protocol of KIP-848 and so of `pabal.Consumer`.
    brokers, racks, replicas : int, list of str, int, optional
        A cluster, as for `pabal.Cluster`, and the copies of each partition: by default 3, or one on
        each broker if there are fewer. A topic with a ``rate`` and no ``brokers`` has its own.
    rate : float, optional
        The records per second, for the lag of the consumers and the traffic of the brokers.
    work : str, timedelta or float, optional
        How long a consumer takes for one record, on average. The result then has the
        `Spread.highest_rate` that the group can bear, and with ``rate`` the `Spread.lag_growth`.
    retention : str or timedelta, optional
        How long the topic keeps records, for their disks.
    record_size : float or str, optional
        The bytes of a record's key and value, or the column that has them. By default, a topic's
        records are measured, and rows as JSON.
    key_serializer, topic
        As for `partitions_for`.
    **options
        `pabal.tables.FileOptions` for a file, such as ``encoding``.

    Examples
    --------
    >>> print(spread(["AA"] * 4 + ["DL", "UA"], partitions=2))
    6 records, 3 keys, 2 partitions: skew 1.67, 0 idle
       0 ██████                         1 record, 1 key
       1 ██████████████████████████████ 5 records, 2 keys
    hottest keys: AA (4), DL (1), UA (1)
    partitioner: java
    >>> spread(["AA", "DL", "", None], partitions=2, partitioner="librdkafka").scattered
    2
    >>> spread({"AA": 90, "B6": 10}, partitions=6, consumers=3).idle_members
    ('consumer 3',)
    >>> plan = spread({"AA": 75, "B6": 25}, partitions=6, consumers=3, rate=200, work="10ms")
    >>> round(plan.lag_growth["consumer 2"]), round(plan.highest_rate)
    (50, 133)
    """
    check_file_options(spread, options)
    has_cluster = brokers is not None or (rate is not None and isinstance(keys, Topic))
    if brokers is None and (racks is not None or replicas is not None):
        raise TypeError("racks and replicas describe a cluster: pass brokers= too")
    if rate is None and (retention is not None or record_size is not None):
        raise TypeError("retention and record_size need the records per second: pass rate= too")
    if not has_cluster and (retention is not None or record_size is not None):
        raise TypeError("retention and record_size describe a cluster: pass brokers= too")
    if rate is not None:
        rate = positive(rate, "rate, in records per second,")
        if work is None and not has_cluster:
            raise TypeError("rate needs work= and consumers= for a lag, or brokers= for traffic")
    if work is not None and not consumers:
        raise TypeError("work is the time of a consumer: pass their number as consumers= too")
    pace = None
    if work is not None:
        pace = Pace(positive(seconds(work, "work"), "work, in seconds,"), rate or 0)
    is_measured = has_cluster and rate and isinstance(record_size, str | None)
    column = str(record_size or BYTES) if is_measured else None
    data = readable(keys)
    tallied = tally_of(data, key, weight, key_serializer, topic, size=column, options=options)
    placed = place(tallied, count_of(tallied, partitions), partitioner)
    found, notes = spread_of(placed), []
    if placed.is_sampled:
        notes.append(f"The topic was sampled: {counted(found.records, 'record', commas=True)}.")
    group = group_of(found.loads, consumers, assignor) if whole(consumers, "consumers") else None
    if group and pace:
        group = group.at_pace(pace, [n + found.scattered / found.partitions for n in found.counts])
        if record_size is retention is None and "size" not in placed.measures:
            rate = None  # It was meant for the consumers: keys do not tell the brokers' traffic.
    layout = None
    if has_cluster:
        traffic = found.loads if rate is None else _bytes(placed, record_size)
        shares = [one / (sum(traffic) or 1) for one in traffic]
        if brokers is not None:
            count = whole(brokers, "brokers", 1, _MOST_BROKERS)
            names = [""] * count if racks is None else rack_names(racks, count)
            layout = planned_layout(shares, names, replicas)
        elif isinstance(keys, Topic):
            layout = _real_layout(keys, shares)
    if layout and rate is not None:
        mean = sum(traffic) / (found.records or 1)
        layout = layout._replace(
            bytes_per_second=rate * mean,
            retention=None if retention is None else seconds(retention, "retention"),
        )
        how = " as JSON (record_size=)" * (record_size is None and not placed.is_read)
        notes.append(f"A record takes {mean:,.0f} bytes in the log on average{how}.")
    return with_plan(found, Plan(placed, group, layout, tuple(notes)))


def add_partitions(
    keys: object,
    before: int | None = None,
    after: int | None = None,
    *,
    key: Key = None,
    weight: Weight = None,
    partitioner: PartitionerName | Partitioner | None = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
    **options: Unpack[FileOptions],
) -> Growth:
    """Return the keys that move when a topic grows from ``before`` to ``after`` partitions.

    The other arguments are those of `spread`, and a topic needs no ``before``. Scattered records
    have no order to lose, and do not count as moving. A key in several partitions moves unless it
    gets the same ones again.

    Examples
    --------
    >>> print(add_partitions(["AA", "DL", "UA", "B6", "AA"], before=2, after=3))
    2 → 3 partitions
      3 of 4 keys move (75%)
      4 of 5 records have such a key (80%)
      skew 1.20 → 1.80
    """
    check_file_options(add_partitions, options)
    if after is None:
        raise TypeError("add_partitions() needs the new number of partitions, as in after=24")
    after = whole(after, "after", 1, MAX_COUNT)
    tallied = tally_of(readable(keys), key, weight, key_serializer, topic, options=options)
    return growth_of(tallied, count_of(tallied, before, "before"), after, partitioner)


def _bytes(placed: Placed, record_size: float | str | None) -> list[float]:
    """Returns the bytes of each partition's log, with its part of the scattered records."""
    if not isinstance(record_size, str | None):
        size = positive(record_size, "record_size, in bytes,")
        sizes = [size * count for count in placed.counts]
    elif "size" in placed.measures or not placed.keys:
        sizes = placed.measures.get("size", [])
    else:
        raise TypeError("keys do not tell how large records are: pass their bytes as record_size=")
    pairs = zip(sizes, placed.counts, strict=True)
    sums, scattered = placed.totals(size + RECORD_OVERHEAD * count for size, count in pairs)
    return [one + scattered / len(sums) for one in sums]


def _real_layout(topic: Topic, shares: Sequence[float]) -> Layout:
    client = admin_of(topic).within(30.0)
    states = requests.topics.describe(client, topic.name).partitions
    if len(states) != len(shares):
        raise TypeError(f"{topic.name} has {len(states)} partitions; for others, pass brokers=")
    nodes = requests.cluster.describe_registered(client).brokers
    replicas = tuple(
        tuple(sorted(state.replicas, key=lambda broker: broker != state.leader)) for state in states
    )
    racks: dict[int, str | None] = {broker: None for own in replicas for broker in own}
    racks |= {node.id: node.rack for node in nodes}
    lost = racks.keys() - {node.id for node in nodes if not node.is_fenced}
    return Layout(dict(sorted(racks.items())), replicas, shares, lost=frozenset(lost))
