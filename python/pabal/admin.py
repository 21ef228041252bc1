"""The administrator's client: topics, settings, records, groups, security and the cluster.

>>> import pabal
>>> with pabal.Cluster() as cluster, cluster.admin() as admin:
...     admin.create_topic("orders", partitions=2, config={"retention.ms": 60_000})
...     admin.describe_configs("topic", "orders")["retention.ms"].value
'60000'
"""

from __future__ import annotations

import atexit
import weakref
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal

from pabal import _core, ending
from pabal.acls import Acl, AclFilter
from pabal.admin_cluster import broker_ids
from pabal.admin_transactions import TransactionAdmin
from pabal.arguments import (
    INT32,
    LOG_END,
    LOG_START,
    MAX_TIMESTAMP,
    flag,
    items,
    mapping_of,
    offset,
    text,
    timestamp,
    topic_count,
    topic_partition,
    topic_partitions,
    whole,
)
from pabal.client_config import ADMIN, bootstrap_text, resolve
from pabal.client_security import ClientSecurity
from pabal.descriptions import (
    BrokerNode,
    ClusterDescription,
    ConfigEntry,
    DelegationToken,
    FeatureDescription,
    GroupDescription,
    GroupListing,
    LogDir,
    PartitionState,
    ProducerState,
    QuorumDescription,
    QuorumReplica,
    Quota,
    Reassignment,
    ReplicaSize,
    TopicDescription,
    TopicPartition,
    TransactionDescription,
    TransactionListing,
)
from pabal.duration import Duration
from pabal.group import Group, describe_group
from pabal.group_offsets import delete_offsets, read_offsets, write_offsets
from pabal.properties import CONFIG_RESOURCES, CONFIG_SOURCES, ConfigOperation, property_texts
from pabal.reset import Place

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

    from pabal.links import Link
    from pabal.links.session import Site
    from pabal.settings import AdminSettings

__all__ = [
    "Acl",
    "AclFilter",
    "Admin",
    "BrokerNode",
    "ClusterDescription",
    "ConfigEntry",
    "DelegationToken",
    "FeatureDescription",
    "GroupDescription",
    "GroupListing",
    "LogDir",
    "ProducerState",
    "QuorumDescription",
    "QuorumReplica",
    "Quota",
    "Reassignment",
    "ReplicaSize",
    "TopicDescription",
    "TransactionDescription",
    "TransactionListing",
]

Partition = tuple[str, int]
Resource = Literal["topic", "broker", "group", "client-metrics"]

_NAMED_OFFSETS = {"earliest": LOG_START, "latest": LOG_END, "max_timestamp": MAX_TIMESTAMP}
_HIGH_WATERMARK = -1  # DeleteRecords takes it instead of an offset.


class Admin(TransactionAdmin):
    """Administers a cluster of pabal or Apache Kafka.

    Several threads may share an admin client; it carries out one call at a time. Every call takes a
    ``timeout``, a `timedelta` or a number of seconds, and without it ``default_api_timeout_ms``.
    Until then it is retried while a controller or coordinator moves, or a quota is used up. A
    refused login is not retried. A call that the brokers are too old for raises
    `pabal.errors.UnsupportedVersionError`, which names the missing feature.

    Parameters
    ----------
    bootstrap_servers : str or list of str
        ``host:port`` of some brokers of the cluster.
    **config
        Kafka's settings of an admin client; see `AdminSettings`.

    Raises
    ------
    TypeError, ValueError
        If a setting is unknown or its value is invalid.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster() as cluster:
    ...     with pabal.Admin(cluster.bootstrap_servers) as admin:
    ...         admin.create_topic("orders", partitions=3)
    ...         admin.list_topics()
    ['orders']
    """

    def __init__(
        self,
        bootstrap_servers: str | Sequence[str] = "localhost:9092",
        **config: Unpack[AdminSettings],
    ) -> None:
        options = resolve("Admin", ADMIN, config)
        self._call_seconds = options["default_api_timeout_ms"] / 1000
        self._bootstrap = bootstrap_text(bootstrap_servers)
        self._given = {**config, "bootstrap_servers": bootstrap_servers}
        self._closed = False
        self._security = ClientSecurity(bootstrap_servers, config)
        self._core = _core.Admin(
            self._bootstrap,
            options["client_id"],
            options["request_timeout_ms"] / 1000,
            self._security.credentials,
        )
        _open_admins.add(self)

    def create_topic(
        self,
        name: str,
        partitions: int | None = None,
        replication_factor: int | None = None,
        *,
        replicas: Sequence[Sequence[int]] | None = None,
        config: Mapping[str, object] | None = None,
        validate_only: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Create a topic, and wait until every partition has a leader.

        Parameters
        ----------
        name : str
            1 to 249 letters, digits, dots, underscores and hyphens.
        partitions, replication_factor : int, optional
            By default the brokers' ``num.partitions`` and ``default.replication.factor``.
        replicas : sequence of sequences of int, optional
            Instead of both: for each partition the ids of its brokers, the preferred leader first.
        config : mapping, optional
            Settings of the topic under Kafka's names, e.g. ``{"retention.ms": -1}``.
        validate_only : bool
            Only check whether the topic can be created.

        Raises
        ------
        pabal.errors.TopicAlreadyExistsError, pabal.errors.InvalidTopicError
            If the topic exists already, or its name is invalid.
        pabal.errors.InvalidConfigError
            If ``config`` has an unknown name or an invalid value.

        Examples
        --------
        >>> config = {"cleanup.policy": "compact"}
        >>> admin.create_topic("orders", replicas=[[0], [0]], config=config)
        >>> len(admin.describe_topic("orders").partitions)
        2
        """
        if replicas is not None and (partitions is not None or replication_factor is not None):
            raise TypeError(
                "create_topic() takes either replicas, or partitions and replication_factor"
            )
        self._core.create_topic(
            text(name, "name"),
            topic_count(partitions, "partitions"),
            topic_count(replication_factor, "replication_factor"),
            list(property_texts(config, "config").items()),
            self._limit(timeout),
            _replicas(replicas),
            flag(validate_only, "validate_only"),
        )

    def delete_topic(self, name: str, *, timeout: Duration | None = None) -> None:
        """Delete a topic and all its records.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.delete_topic("orders")
        """
        self._core.delete_topic(text(name, "name"), self._limit(timeout))

    def list_topics(self, *, internal: bool = False, timeout: Duration | None = None) -> list[str]:
        """Return the names of all topics; with ``internal``, also of the cluster's own.

        Examples
        --------
        >>> admin.list_topics()
        []
        """
        listed = self._core.list_topics(self._limit(timeout), flag(internal, "internal"))
        return sorted(name for name, _ in listed)

    def describe_topic(self, name: str, *, timeout: Duration | None = None) -> TopicDescription:
        """Return a topic's id, and the leaders and replicas of its partitions.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.describe_topic("orders").partitions[0].isr
        (0,)
        """
        described = self._core.describe_topic(text(name, "name"), self._limit(timeout))
        return TopicDescription(
            described.name,
            described.id,
            described.internal,
            tuple(
                PartitionState(index, leader, epoch, tuple(replicas), tuple(isr))
                for index, leader, epoch, replicas, isr in described.partitions
            ),
        )

    def create_partitions(
        self,
        topic: str,
        total: int,
        *,
        replicas: Sequence[Sequence[int]] | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Add partitions to a topic, and wait until every one has a leader.

        Parameters
        ----------
        topic : str
            The topic's name.
        total : int
            The new number of partitions, more than now.
        replicas : sequence of sequences of int, optional
            For each new partition the ids of its brokers, the preferred leader first.

        Raises
        ------
        pabal.errors.InvalidPartitionsError
            If the topic has ``total`` partitions or more.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.create_partitions("orders", 3)
        """
        self._core.create_partitions(
            text(topic, "topic"),
            whole(total, "total", -INT32, INT32),
            self._limit(timeout),
            _replicas(replicas),
        )

    def describe_configs(
        self, resource: Resource, name: str | int, *, timeout: Duration | None = None
    ) -> dict[str, ConfigEntry]:
        """Return the settings of a topic, broker or group, by name.

        Parameters
        ----------
        resource : {"topic", "broker", "group", "client-metrics"}
            What the settings belong to.
        name : str or int
            The topic, the broker's id, the group or the subscription to clients' metrics; ``""``
            for the defaults of all brokers.

        Examples
        --------
        >>> entry = admin.describe_configs("broker", 0)["num.partitions"]
        >>> entry.value, entry.source
        ('1', 'default')
        """
        described = self._core.describe_configs(
            _resource(resource), _resource_name(name), self._limit(timeout)
        )
        return {
            key: ConfigEntry(
                value,
                _source(source),
                read_only,
                sensitive,
                tuple((synonym, text, _source(at)) for synonym, text, at in synonyms),
            )
            for key, value, source, read_only, sensitive, synonyms in described
        }

    def alter_configs(
        self,
        resource: Resource,
        name: str | int,
        changes: Mapping[str, object] | None = None,
        *,
        append: Mapping[str, object] | None = None,
        subtract: Mapping[str, object] | None = None,
        validate_only: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Change some settings, and leave the others as they are (KIP-339).

        Parameters
        ----------
        resource, name
            As for `describe_configs`.
        changes : mapping, optional
            New values under Kafka's names; None resets a setting to its default.
        append, subtract : mapping, optional
            Items to add to settings that are lists, and to remove from them.
        validate_only : bool
            Only check whether the settings can be changed.

        Raises
        ------
        pabal.errors.InvalidConfigError
            If a name is unknown or a value is invalid.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_configs("topic", "orders", append={"cleanup.policy": "compact"})
        >>> admin.describe_configs("topic", "orders")["cleanup.policy"].value
        'delete,compact'
        """
        given = {} if changes is None else mapping_of(changes, "changes by name")
        altered: list[tuple[str, int, str | None]] = [
            (text(key, "a setting's name"), ConfigOperation.TAKE_BACK, None)
            for key, value in given.items()
            if value is None
        ]
        new = {key: value for key, value in given.items() if value is not None}
        for operation, config, argument in (
            (ConfigOperation.SET, new, "changes"),
            (ConfigOperation.APPEND, append, "append"),
            (ConfigOperation.SUBTRACT, subtract, "subtract"),
        ):
            texts = property_texts(config, argument)
            altered += [(key, operation, value) for key, value in texts.items()]
        if not altered:
            raise TypeError("alter_configs() needs changes, append or subtract")
        self._core.alter_configs(
            _resource(resource),
            _resource_name(name),
            altered,
            self._limit(timeout),
            flag(validate_only, "validate_only"),
        )

    def list_offsets(
        self,
        partitions: str | Iterable[Partition],
        at: Literal["earliest", "latest", "max_timestamp"] | datetime | int = "latest",
        *,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, int | None]:
        """Return an offset of each partition: the log's start or end, or the one at a time.

        Parameters
        ----------
        partitions : str or iterable of (str, int)
            A topic, or single partitions.
        at : {"earliest", "latest", "max_timestamp"} or datetime or int
            The log start offset; the log end offset; the record with the latest timestamp; or the
            first record at or after a time, a `datetime` or milliseconds since 1970.

        Returns
        -------
        dict of TopicPartition to int or None
            None for a partition without such a record.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> admin.list_offsets("orders")
        {TopicPartition(topic='orders', partition=0): 2}
        """
        since = _timestamp(at)
        limit = self._limit(timeout)
        topics: Mapping[str, list[int] | None] = (
            {text(partitions, "partitions"): None}
            if isinstance(partitions, str)
            else _by_topic(partitions)
        )
        return {
            TopicPartition(topic, partition): None if first < 0 else first
            for topic, wanted in topics.items()
            for partition, first in self._core.list_offsets(topic, since, limit, wanted)
        }

    def delete_records(
        self,
        before: Mapping[Partition, int | Literal["latest"]],
        *,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, int]:
        """Delete the records before an offset, and return the new log start offsets.

        Parameters
        ----------
        before : mapping of (str, int) to int or "latest"
            For each partition the first offset to keep; ``"latest"`` deletes all committed records.

        Raises
        ------
        pabal.errors.OffsetOutOfRangeError
            If an offset lies beyond the high watermark.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> admin.delete_records({("orders", 0): 1})
        {TopicPartition(topic='orders', partition=0): 1}
        """
        limit = self._limit(timeout)
        by_topic: dict[str, list[tuple[int, int]]] = {}
        for partition, first in mapping_of(before, "offsets by partition").items():
            topic, index = topic_partition(partition)
            by_topic.setdefault(topic, []).append(
                (index, _HIGH_WATERMARK if first == "latest" else offset(first))
            )
        return {
            TopicPartition(topic, index): start
            for topic, offsets in by_topic.items()
            for index, start in self._core.delete_records(topic, offsets, limit)
        }

    def list_groups(self, *, timeout: Duration | None = None) -> list[GroupListing]:
        """Return all groups of the cluster.

        Warns
        -----
        RuntimeWarning
            For each broker whose groups are missing, because it is down.

        Examples
        --------
        >>> admin.list_groups()
        []
        """
        return [GroupListing(*one) for one in self._core.list_groups(self._limit(timeout))]

    def describe_group(self, group_id: str, *, timeout: Duration | None = None) -> GroupDescription:
        """Return a group's state and its members.

        Raises
        ------
        pabal.errors.GroupIdNotFoundError
            If there is no such group.

        Examples
        --------
        >>> producer.send("orders", b"tea").result().offset
        0
        >>> with cluster.consumer("orders", group="kitchen") as consumer:
        ...     _ = consumer.poll(timeout=0.1)
        ...     admin.describe_group("kitchen").type
        'consumer'
        """
        return describe_group(self._core, text(group_id, "group_id"), self._limit(timeout))

    def group(self, group_id: str) -> Group:
        """Return a `pabal.Group`, with its lag and its partitions. The group need not exist yet.

        Examples
        --------
        >>> admin.group("kitchen").id
        'kitchen'
        """
        return Group(lambda: self._core, group_id)

    def delete_group(self, group_id: str, *, timeout: Duration | None = None) -> None:
        """Delete a group and its committed offsets.

        Raises
        ------
        pabal.errors.NonEmptyGroupError
            If the group has members.
        pabal.errors.GroupIdNotFoundError
            If there is no such group.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_group_offsets("kitchen", {("orders", 0): 0})
        >>> admin.delete_group("kitchen")
        """
        self._core.delete_group(text(group_id, "group_id"), self._limit(timeout))

    def list_group_offsets(
        self, group_id: str, *, timeout: Duration | None = None
    ) -> dict[TopicPartition, int]:
        """Return the committed offsets of a group, or the start offsets of a share group.

        Examples
        --------
        >>> admin.list_group_offsets("kitchen")
        {}
        """
        return {
            TopicPartition(topic, partition): committed
            for topic, partition, committed in read_offsets(
                self._core, text(group_id, "group_id"), self._limit(timeout)
            )
            if committed >= 0
        }

    def list_offsets_by_group(
        self, group_ids: Iterable[str], *, timeout: Duration | None = None
    ) -> dict[str, dict[TopicPartition, int]]:
        """Return what `list_group_offsets` returns, for many groups with few requests.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_group_offsets("kitchen", {("orders", 0): 7})
        >>> admin.list_offsets_by_group(["kitchen", "bar"])
        {'kitchen': {TopicPartition(topic='orders', partition=0): 7}, 'bar': {}}
        """
        from pabal.admin_batches import offsets_of_groups

        wanted = [text(one, "a group id") for one in items(group_ids, "group_ids")]
        found = offsets_of_groups(self._core, set(wanted), self._limit(timeout))
        return {
            one: found[one] if one in found else self.list_group_offsets(one, timeout=timeout)
            for one in wanted
        }

    def alter_group_offsets(
        self,
        group_id: str,
        offsets: Mapping[Partition, int],
        *,
        share: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Commit offsets for a group without members, or set the start offsets of a share group.

        A group that does not exist is created; with ``share``, as a share group.

        Raises
        ------
        pabal.errors.NonEmptyGroupError
            If the group has members.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_group_offsets("kitchen", {("orders", 0): 7})
        >>> admin.list_group_offsets("kitchen")
        {TopicPartition(topic='orders', partition=0): 7}
        """
        given = mapping_of(offsets, "offsets by partition")
        write_offsets(
            self._core,
            text(group_id, "group_id"),
            [(*topic_partition(partition), offset(new)) for partition, new in given.items()],
            self._limit(timeout),
            share=flag(share, "share"),
        )

    def reset_group_offsets(
        self,
        group_id: str,
        *topics: str,
        to: Place,
        partitions: Iterable[int] | None = None,
        dry_run: bool = False,
        share: bool = False,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, int]:
        """Move a group to another position, as `Group.reset` does, and return the new offsets.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.reset_group_offsets("kitchen", "orders", to="earliest")
        {TopicPartition(topic='orders', partition=0): 0}
        """
        new = self.group(group_id).reset(
            *topics,
            to=to,
            partitions=partitions,
            dry_run=dry_run,
            share=share,
            timeout=self._limit(timeout),
        )
        return {TopicPartition(*partition): at for partition, at in new.items()}

    def delete_group_offsets(
        self,
        group_id: str,
        partitions: Iterable[Partition],
        *,
        timeout: Duration | None = None,
    ) -> None:
        """Delete a group's committed offsets of these partitions.

        The start offsets of a share group can only be deleted for whole topics.

        Raises
        ------
        pabal.errors.GroupSubscribedToTopicError
            If members of the group read the topic.
        pabal.errors.NonEmptyGroupError
            If a share group has members.
        pabal.errors.GroupIdNotFoundError
            If there is no such group.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_group_offsets("kitchen", {("orders", 0): 7})
        >>> admin.delete_group_offsets("kitchen", [("orders", 0)])
        """
        limit = self._limit(timeout)
        delete_offsets(self._core, text(group_id, "group_id"), _by_topic(partitions), limit)

    def create_link(
        self,
        name: str,
        source: str | Sequence[str],
        *,
        topics: str | Iterable[str] = ".*",
        groups: str | Iterable[str] = (),
        source_config: Mapping[str, Any] | None = None,
        throttle: int | None = None,
        timeout: Duration | None = None,
    ) -> Link:
        """Let this pabal cluster copy topics from another one, or from Apache Kafka.

        Parameters
        ----------
        name : str
            Of the link: letters, digits, hyphens and underscores.
        source : str or list of str
            ``host:port`` of some brokers of the source, as this cluster's brokers reach them.
        topics, groups : str or list of str
            Regular expressions for whole names, also of topics and groups that are created later.
        source_config : mapping, optional
            A client's settings for TLS and the login at the source.
        throttle : int, optional
            The bytes per second that each broker may copy.

        Raises
        ------
        pabal.links.LinkError
            If the brokers cannot use the source, or one of its topics has the name of another
            topic here. Nothing has changed then.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster() as tokyo, tokyo.admin() as admin:
        ...     admin.create_link("seoul", cluster.bootstrap_servers, topics="orders.*")
        <pabal.Link seoul>
        """
        from pabal.links.link import create_link
        from pabal.links.session import Site

        site = Site.of_source(source, source_config)
        return create_link(self._site(), site, name, topics, groups, throttle, self._limit(timeout))

    def links(self, *, timeout: Duration | None = None) -> dict[str, Link]:
        """Return the links by which this cluster copies from others, by name.

        Examples
        --------
        >>> with cluster.admin() as admin:
        ...     admin.links()
        {}
        """
        from pabal.links.link import list_links

        return list_links(self._site(), self._limit(timeout))

    def _site(self) -> Site:
        from pabal.links.session import Site

        return Site(lambda: self._given, lambda: self._given)

    def close(self) -> None:
        """Close the client. Closing it again has no effect."""
        self._closed = True
        _open_admins.discard(self)
        self._security.close()
        self._core.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<pabal.Admin {self._bootstrap}{' closed' if self._closed else ''}>"


def _resource(resource: str) -> int:
    if text(resource, "resource") not in CONFIG_RESOURCES:
        choices = ", ".join(map(repr, CONFIG_RESOURCES))
        raise ValueError(f"resource must be one of {choices}, not {resource!r}")
    return CONFIG_RESOURCES[resource]


def _resource_name(name: str | int) -> str:
    if isinstance(name, str):
        return text(name, "name")
    return str(whole(name, "name, as a broker's id,", 0, INT32))


def _source(number: int) -> str:
    return CONFIG_SOURCES.get(number, "unknown")


def _by_topic(partitions: Iterable[Partition]) -> dict[str, list[int]]:
    topics: dict[str, list[int]] = {}
    for topic, index in topic_partitions(partitions):
        topics.setdefault(topic, []).append(index)
    return topics


def _timestamp(at: object) -> int:
    if isinstance(at, str):
        if at in _NAMED_OFFSETS:
            return _NAMED_OFFSETS[at]
        choices = ", ".join(map(repr, _NAMED_OFFSETS))
        raise ValueError(f"at must be {choices}, a datetime or milliseconds since 1970, not {at!r}")
    return timestamp(at, "at")


def _replicas(replicas: Sequence[Sequence[int]] | None) -> list[list[int]]:
    return [] if replicas is None else [broker_ids(one) for one in items(replicas, "replicas")]


_open_admins: weakref.WeakSet[Admin] = weakref.WeakSet()


@atexit.register
def _close_open_admins() -> None:
    ending.begin()
    for admin in list(_open_admins):
        admin.close()
