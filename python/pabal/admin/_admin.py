"""`Admin`. Its methods check their arguments, and leave the work to `pabal._client.requests`."""

from __future__ import annotations

import logging
import warnings
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from types import TracebackType
from typing import Any, Literal, Self, TypeVar, Unpack

from pabal._base.arguments import (
    INT32,
    LOG_END,
    LOG_START,
    MAX_TIMESTAMP,
    BrokerId,
    Connected,
    GroupName,
    TopicName,
    broker_ids,
    flag,
    host_and_port,
    id_of,
    items,
    mapping_of,
    named,
    offset,
    text,
    topic_count,
    topic_partition,
    topic_partitions,
    whole,
)
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address, located
from pabal._client import requests
from pabal._client.client_config import SECURITY, bootstrap_text
from pabal._client.requests import Client
from pabal._host import ending
from pabal._protocol.acls import Acl, AclFilter
from pabal._protocol.descriptions import (
    BrokerNode,
    ClusterDescription,
    ConfigEntry,
    DamagedRange,
    DelegationToken,
    DeletedTopic,
    FeatureDescription,
    GroupDescription,
    GroupListing,
    LogDir,
    ProducerState,
    QuorumDescription,
    QuorumReplica,
    Quota,
    Reassignment,
    ReplicaLog,
    ReplicaSize,
    TransactionDescription,
    TransactionListing,
)
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal._protocol.positions import Position, position_in, timestamp_of
from pabal._protocol.properties import (
    CONFIG_RESOURCES,
    ConfigOperation,
    property_texts,
    topic_properties,
    with_retention,
)
from pabal.admin._group import Group, group_of
from pabal.admin._reset import Place
from pabal.errors import ElectionNotNeededError
lazy from pabal._client.settings import AdminSettings
lazy from pabal.admin._links.creation import Patterns
lazy from pabal.admin._links.link import Link, create_link, list_links
lazy from pabal.admin._links.session import Site

__all__ = ["Admin"]

Partition = tuple[str, int]
_Partition = TypeVar("_Partition", bound=Partition)  # The keys of a mapping are invariant.
Resource = Literal["topic", "broker", "group", "client-metrics"]

_NAMED_OFFSETS = {"earliest": LOG_START, "latest": LOG_END, "max_timestamp": MAX_TIMESTAMP}


@guiding()
class Admin:
    """Administers a cluster of pabal or Apache Kafka.

    Several threads may share an admin client; it sends one request at a time. Every call takes a
    ``timeout``, a `timedelta` or a number of seconds, and without it ``default_api_timeout_ms``.
    Until then it is retried while a controller or coordinator moves, or a quota is used up. A
    refused login is not retried. A call that the brokers are too old for raises
    `pabal.errors.UnsupportedVersionError`, which names the missing feature.

    A change returns once the controller has committed it. Each broker applies it a moment later.
    The examples on ACLs, users and tokens need ``security=pabal.Security(users=["alice"])``.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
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
        bootstrap_servers: Address = "localhost:9092",
        **config: Unpack[AdminSettings],
    ) -> None:
        servers, given = located(bootstrap_servers, config)
        self._client = Client.configured(servers, given)
        self._bootstrap = bootstrap_text(servers)
        self._given = {**given, "bootstrap_servers": servers}
        self._closed = False
        ending.register(self, ending.Stage.ADMINS, lambda admin, _: admin.close())

    def create_topic(
        self,
        name: TopicName,
        partitions: int | None = None,
        replication_factor: int | None = None,
        *,
        replicas: Sequence[Sequence[BrokerId]] | None = None,
        config: Mapping[str, object] | None = None,
        retention: str | timedelta | None = None,
        compact: bool = False,
        exist_ok: bool = False,
        replace: bool = False,
        dry_run: bool = False,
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
        retention : str or timedelta, optional
            How long records are kept, such as ``"7d"``.
        compact : bool
            Keep only the newest record of each key; with ``retention``, only for that long.
        exist_ok : bool
            Keep a topic that exists. It is an error if it has fewer partitions or replicas, or
            keeps less; any other difference is a `RuntimeWarning`.
        replace : bool
            Delete a topic that exists, with all its records.
        dry_run : bool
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
        client, name = self._within(timeout), text(name, "name")
        properties = topic_properties(config, retention, compact)
        if retention is not None:
            requests.existing_topics.check_retention(client, name, properties, exist_ok=exist_ok)
        requests.existing_topics.create(
            client,
            name,
            topic_count(partitions, "partitions"),
            topic_count(replication_factor, "replication_factor"),
            properties,
            replicas=_replicas(replicas),
            exist_ok=flag(exist_ok, "exist_ok"),
            replace=flag(replace, "replace"),
            validate_only=flag(dry_run, "dry_run"),
        )

    def delete_topic(
        self, name: TopicName, *, force: bool = False, timeout: Duration | None = None
    ) -> None:
        """Delete a topic and all its records.

        The topics in which brokers and services keep their state need ``force``.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.delete_topic("orders")
        """
        client, name = self._within(timeout), text(name, "name")
        requests.own_topics.guard(client, "delete", [name], force)
        requests.topics.delete(client, name)

    def list_deleted_topics(self, *, timeout: Duration | None = None) -> list[DeletedTopic]:
        """Return the deleted topics that running brokers still keep, the oldest first.

        Examples
        --------
        >>> admin.list_deleted_topics()
        []
        """
        return requests.deleted_topics.listed(self._within(timeout))

    def undelete_topic(
        self,
        name: TopicName,
        *,
        new_name: str | None = None,
        topic_id: str | None = None,
        force: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Bring a deleted topic back with its records and settings, but without groups' offsets.

        Servers keep a deleted topic for ``pabal.deleted.topics.retention.ms``. The logger ``pabal``
        gets a reminder to set the offsets.

        Parameters
        ----------
        new_name : str, optional
            Another name, in case the old one is in use again.
        topic_id : str, optional
            Chooses among several deleted topics of this name.
        force : bool
            Do so even if no running broker has kept an in-sync replica of some partition.

        Warns
        -----
        RuntimeWarning
            For each partition that lacks records, and each transaction that was open.

        Examples
        --------
        >>> admin.alter_configs("broker", "", {"pabal.deleted.topics.retention.ms": 60_000})
        >>> admin.create_topic("orders")
        >>> admin.delete_topic("orders")
        >>> admin.undelete_topic("orders")
        >>> admin.list_topics()
        ['orders']
        """
        undeleted = requests.deleted_topics.undelete(
            self._within(timeout),
            text(name, "name"),
            new_name=None if new_name is None else text(new_name, "new_name"),
            topic_id=None if topic_id is None else text(topic_id, "topic_id"),
            force=flag(force, "force"),
        )
        logging.getLogger("pabal").warning(
            "topic %s is back, but any offsets of groups in it are lost: set them with "
            "reset_group_offsets()",
            named(new_name or name),
        )
        for loss in undeleted.losses:
            warnings.warn(loss, RuntimeWarning, stacklevel=2)

    def list_topics(self, *, internal: bool = False, timeout: Duration | None = None) -> list[str]:
        """Return the topics that this login may see; with ``internal``, also the cluster's own.

        Examples
        --------
        >>> admin.list_topics()
        []
        """
        return list(self._within(timeout).topic_ids(internal=flag(internal, "internal")))

    def describe_topic(
        self, name: TopicName, *, timeout: Duration | None = None
    ) -> TopicDescription:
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
        return requests.topics.describe(self._within(timeout), text(name, "name"))

    def create_partitions(
        self,
        topic: TopicName,
        total: int,
        *,
        replicas: Sequence[Sequence[BrokerId]] | None = None,
        dry_run: bool = False,
        force: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Add partitions to a topic, and wait until every one has a leader.

        The topics in which brokers and services keep their state need ``force``.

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
        name, count = text(topic, "topic"), whole(total, "total", -INT32, INT32)
        client, is_trial = self._within(timeout), flag(dry_run, "dry_run")
        requests.own_topics.guard(client, "add partitions to", [name], force)
        requests.topics.add_partitions(
            client, name, count, _replicas(replicas), validate_only=is_trial
        )

    def describe_configs(
        self,
        resource: Resource,
        name: TopicName | GroupName | BrokerId,
        *,
        timeout: Duration | None = None,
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
        return requests.configs.describe(self._within(timeout), *_resource(resource, name))

    def alter_configs(
        self,
        resource: Resource,
        name: TopicName | GroupName | BrokerId,
        changes: Mapping[str, object] | None = None,
        *,
        retention: str | timedelta | None = None,
        append: Mapping[str, object] | None = None,
        subtract: Mapping[str, object] | None = None,
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Change some settings, and leave the others as they are (KIP-339).

        Parameters
        ----------
        resource, name
            As for `describe_configs`.
        changes : mapping, optional
            New values under Kafka's names; None resets a setting to its default.
        retention : str or timedelta, optional
            For a topic: how long its records are kept, such as ``"7d"``.
        append, subtract : mapping, optional
            Items to add to settings that are lists, and to remove from them.
        dry_run : bool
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
        if retention is not None:
            if resource != "topic":
                raise TypeError(f"retention is a setting of a topic, not of a {resource}")
            policy = self.describe_configs(resource, name, timeout=timeout)["cleanup.policy"].value
            given = with_retention(given, retention, policy)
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
        requests.configs.alter(
            self._within(timeout),
            *_resource(resource, name),
            altered,
            validate_only=flag(dry_run, "dry_run"),
        )

    def list_offsets(
        self,
        partitions: TopicName | Iterable[Partition],
        at: Position | Literal["max_timestamp"] = "latest",
        *,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, int | None]:
        """Return an offset of each partition: the log's start or end, or the one at a time.

        Parameters
        ----------
        partitions : str or iterable of (str, int)
            A topic, or single partitions.
        at : {"earliest", "latest", "max_timestamp"} or datetime, str, timedelta or int
            The log start offset; the log end offset; the record with the latest timestamp; or the
            first record at or after a time or a duration ago. An int is milliseconds since 1970.

        Returns
        -------
        dict of TopicPartition to int or None
            None for a partition without such a record, or if consumers cannot read it yet.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> admin.list_offsets("orders")
        {TopicPartition(topic='orders', partition=0): 2}
        """
        since, client = _timestamp(at), self._within(timeout)
        if isinstance(partitions, TopicName):
            topic = requests.topics.describe(client, text(partitions, "partitions"))
            partitions = [(topic.name, one.index) for one in topic.partitions]
        indexes = requests.routes.by_topic(topic_partitions(partitions))
        wanted = [TopicPartition(name, one) for name in indexes for one in sorted(indexes[name])]
        found = requests.offsets.at(client, wanted, since).all()
        return {one: None if first < 0 else first for one, first in found.items()}

    def delete_records(
        self,
        before: Mapping[_Partition, int | Literal["latest"]],
        *,
        force: bool = False,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, int]:
        """Delete the records before an offset, and return the new log start offsets.

        The topics in which brokers and services keep their state need ``force``.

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
        offsets = {
            _partition(partition): LOG_END if first == "latest" else offset(first)
            for partition, first in mapping_of(before, "offsets by partition").items()
        }
        client, names = self._within(timeout), sorted({one.topic for one in offsets})
        requests.own_topics.guard(client, "delete records of", names, force)
        starts = requests.offsets.delete_records(client, offsets).all()
        return {partition: starts[partition] for partition in offsets}

    def list_groups(self, *, timeout: Duration | None = None) -> list[GroupListing]:
        """Return the groups that this login may see.

        Warns
        -----
        RuntimeWarning
            For each broker whose groups are missing, because it is down.

        Examples
        --------
        >>> admin.list_groups()
        []
        """
        return requests.groups.list_all(self._within(timeout))

    def describe_group(
        self, group_id: GroupName, *, timeout: Duration | None = None
    ) -> GroupDescription:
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
        return requests.groups.describe(self._within(timeout), text(group_id, "group_id"))

    def group(self, group_id: GroupName) -> Group:
        """Return a `pabal.Group`, with its lag and its partitions. The group need not exist yet.

        Examples
        --------
        >>> admin.group("kitchen").id
        'kitchen'
        """
        return group_of(lambda: self._client, lambda more: {**self._given, **more}, group_id)

    def delete_group(self, group_id: GroupName, *, timeout: Duration | None = None) -> None:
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
        requests.groups.delete(self._within(timeout), text(group_id, "group_id"))

    def list_group_offsets(
        self, group_id: GroupName, *, timeout: Duration | None = None
    ) -> dict[TopicPartition, int]:
        """Return the committed offsets of a group, or the start offsets of a share group.

        Examples
        --------
        >>> admin.list_group_offsets("kitchen")
        {}
        """
        return requests.group_offsets.read(self._within(timeout), text(group_id, "group_id"))

    def list_offsets_by_group(
        self, group_ids: Iterable[GroupName], *, timeout: Duration | None = None
    ) -> dict[str, dict[TopicPartition, int]]:
        """Return what `list_group_offsets` returns, for many groups with few requests.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_group_offsets("kitchen", {("orders", 0): 7})
        >>> admin.list_offsets_by_group(["kitchen", "bar"])
        {'kitchen': {TopicPartition(topic='orders', partition=0): 7}, 'bar': {}}
        """
        wanted = [text(one, "a group id") for one in items(group_ids, "group_ids")]
        return requests.group_offsets.read_each(self._within(timeout), wanted)

    def alter_group_offsets(
        self,
        group_id: GroupName,
        offsets: Mapping[_Partition, int],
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
        requests.group_offsets.write(
            self._within(timeout),
            text(group_id, "group_id"),
            {_partition(partition): offset(new) for partition, new in given.items()},
            share=flag(share, "share"),
        )

    def reset_group_offsets(
        self,
        group_id: GroupName,
        *topics: TopicName,
        to: Place | Group,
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
        return self.group(group_id).reset(
            *topics,
            to=to,
            partitions=partitions,
            dry_run=dry_run,
            share=share,
            timeout=self._limit(timeout),
        )

    def delete_group_offsets(
        self,
        group_id: GroupName,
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
        name = text(group_id, "group_id")
        requests.group_offsets.delete(self._within(timeout), name, _partitions(partitions))

    def elect_leaders(
        self,
        partitions: Iterable[tuple[str, int]] | None = None,
        *,
        unclean: bool = False,
        replica: BrokerId | None = None,
        timeout: Duration | None = None,
    ) -> list[TopicPartition]:
        """Make the preferred replicas the leaders of their partitions (KIP-460).

        Parameters
        ----------
        partitions : iterable of (str, int), optional
            The partitions; all if it is left out.
        unclean : bool
            Elect an out-of-sync replica instead, where a partition has no leader. Records that this
            replica lacks are lost. pabal takes the most complete replica that is running.
        replica : int, optional
            The broker that an unclean election has to choose. Apache Kafka does not support this.

        Returns
        -------
        list of TopicPartition
            The partitions whose leader changed.

        Raises
        ------
        pabal.errors.PreferredLeaderNotAvailableError, pabal.errors.KafkaError
            If an election failed. The message names the first such partition; other elections may
            have succeeded.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.elect_leaders()
        []
        """
        if replica is not None and not unclean:
            raise ValueError("replica chooses the winner of an unclean election: pass unclean=True")
        outcomes = requests.replicas.elect_leaders(
            self._within(timeout),
            None if partitions is None else _partitions(partitions),
            unclean=flag(unclean, "unclean"),
            replica=None if replica is None else whole(id_of(replica), "replica", 0, INT32),
        )
        for (topic, index), error in outcomes.items():
            if error and not isinstance(error, ElectionNotNeededError):
                raise type(error)(f"{topic}-{index}: {error}")
        return [partition for partition, error in outcomes.items() if error is None]

    def alter_partition_reassignments(
        self,
        replicas: Mapping[_Partition, Sequence[BrokerId] | None],
        *,
        timeout: Duration | None = None,
    ) -> None:
        """Start to move partitions to other brokers (KIP-455).

        `list_partition_reassignments` shows the progress.

        Parameters
        ----------
        replicas : mapping of (str, int) to sequence of int or None
            For each partition the ids of its new brokers, the preferred leader first. None cancels
            a reassignment.

        Raises
        ------
        pabal.errors.KafkaError
            If a partition cannot be moved. The message names the first one.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_partition_reassignments({("orders", 0): [0]})
        """
        changes = {
            _partition(partition): None if brokers is None else broker_ids(brokers)
            for partition, brokers in mapping_of(replicas, "brokers by partition").items()
        }
        failures = requests.replicas.reassign(self._within(timeout), changes)
        for (topic, index), error in failures.items():
            raise type(error)(f"{topic}-{index}: {error}")

    def list_partition_reassignments(
        self,
        partitions: Iterable[tuple[str, int]] | None = None,
        *,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, Reassignment]:
        """Return the reassignments in progress, of these partitions or of all.

        Examples
        --------
        >>> admin.list_partition_reassignments()
        {}
        """
        wanted = None if partitions is None else _partitions(partitions)
        return requests.replicas.reassignments(self._within(timeout), wanted)

    def describe_log_dirs(
        self, brokers: Iterable[BrokerId] | None = None, *, timeout: Duration | None = None
    ) -> dict[int, tuple[LogDir, ...]]:
        """Return the log directories of these brokers, or of all, and what their replicas hold.

        Warns
        -----
        RuntimeWarning
            For each broker that does not answer. If ``brokers`` names it, that is an error.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> (directory,) = admin.describe_log_dirs()[0]
        >>> directory.replicas["orders", 0].size
        0
        >>> directory.logs["orders", 0].damage
        ()
        """
        wanted = None if brokers is None else broker_ids(brokers)
        return requests.replicas.log_dirs(self._within(timeout), wanted, with_logs=True)

    def give_up_damage(
        self,
        topic: TopicName,
        partition: int,
        *,
        force: bool = False,
        timeout: Duration | None = None,
    ) -> dict[int, tuple[DamagedRange, ...]]:
        """Drop the damaged records of a partition that no replica has intact; readers skip them.

        Parameters
        ----------
        force : bool
            Do so even if a replica is offline, which may have these records.

        Returns
        -------
        dict of int to tuple of DamagedRange
            The damage that each broker had. What another replica could supply was healed instead.

        Raises
        ------
        pabal.errors.ReplicaNotAvailableError
            If a replica is offline, and ``force`` is false.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.give_up_damage("orders", 0)
        {}
        """
        client, damaged = self._within(timeout), _partition((topic, partition))
        by_broker = requests.damage.ranges(client, damaged, force=flag(force, "force"))
        requests.damage.give_up(client, damaged, by_broker)
        return by_broker

    def alter_replica_log_dirs(
        self, directories: Mapping[tuple[str, int, int], str], *, timeout: Duration | None = None
    ) -> None:
        """Start to move replicas to other log directories of their brokers (KIP-113).

        A replica is served while it is copied. Until the move is complete, `describe_log_dirs`
        also lists it in the new directory, with ``is_future``.

        Parameters
        ----------
        directories : mapping
            The path for each ``(topic, partition, broker)``, as in the broker's ``log.dirs``. The
            directory in which a replica lies cancels its move.

        Raises
        ------
        pabal.errors.KafkaError
            For the first replica that cannot be moved; the other moves have started.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> last = admin.describe_log_dirs()[0][-1]
        >>> admin.alter_replica_log_dirs({("orders", 0, 0): last.path})
        """
        targets = {
            _replica(replica): text(path, "a log directory")
            for replica, path in mapping_of(directories, "directories by replica").items()
        }
        failures = requests.replicas.move_to_directories(self._within(timeout), targets)
        for error in failures.values():
            others = f" ({len(failures)} of {len(targets)} failed)" if len(failures) > 1 else ""
            raise type(error)(f"{error}{others}")

    def describe_cluster(
        self, *, fenced: bool = False, timeout: Duration | None = None
    ) -> ClusterDescription:
        """Return the cluster's id and its brokers.

        Parameters
        ----------
        fenced : bool
            Whether to include fenced brokers: registered ones that serve no clients (KIP-1073).

        Examples
        --------
        >>> [broker.id for broker in admin.describe_cluster().brokers]
        [0]
        """
        return requests.cluster.describe(self._within(timeout), fenced=flag(fenced, "fenced"))

    def describe_quorum(self, *, timeout: Duration | None = None) -> QuorumDescription:
        """Return the leader of the metadata quorum, and the progress of its voters and observers.

        Examples
        --------
        >>> quorum = admin.describe_quorum()
        >>> quorum.leader, [voter.id for voter in quorum.voters]
        (0, [0])
        """
        return requests.quorum.describe(self._within(timeout))

    def add_raft_voter(
        self,
        voter_id: BrokerId,
        directory_id: str,
        endpoints: Mapping[str, str],
        *,
        timeout: Duration | None = None,
    ) -> None:
        """Make an observer a voter of the metadata quorum, once it has caught up (KIP-853).

        Parameters
        ----------
        voter_id : int
            The controller's ``node.id``.
        directory_id : str
            Id of its metadata log directory; `describe_quorum` returns it.
        endpoints : mapping of str to str
            ``host:port`` of its controller listeners, by the listeners' names.

        Raises
        ------
        pabal.errors.UnsupportedVersionError
            If the cluster's ``kraft.version`` is 0, where only settings choose the voters.
        pabal.errors.DuplicateVoterError
            If a voter has this id already.
        pabal.errors.RequestTimedOutError
            If the observer does not catch up in time, or an earlier change is not committed yet.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.admin() as admin:
        ...     cluster.remove_controller(2)
        ...     node = next(one for one in admin.describe_quorum().observers if one.id == 2)
        ...     endpoints = {"CONTROLLER": cluster.broker(2).controller_address}
        ...     admin.add_raft_voter(2, node.directory_id, endpoints)
        ...     [voter.id for voter in admin.describe_quorum().voters]
        [0, 1, 2]
        """
        voter = _voter(voter_id, directory_id)
        listeners = [
            (text(name, "a listener's name"), *host_and_port(address))
            for name, address in mapping_of(endpoints, "endpoints by listener").items()
        ]
        requests.quorum.add_voter(self._within(timeout), *voter, listeners)

    def remove_raft_voter(
        self, voter_id: BrokerId, directory_id: str, *, timeout: Duration | None = None
    ) -> None:
        """Remove a voter from the metadata quorum; the leader resigns first (KIP-853).

        Parameters
        ----------
        voter_id, directory_id
            As `describe_quorum` returns them. The controller need not be running.

        Raises
        ------
        pabal.errors.UnsupportedVersionError
            If the cluster's ``kraft.version`` is 0, where only settings choose the voters.
        pabal.errors.VoterNotFoundError
            If there is no such voter, or it is the last one.

        Examples
        --------
        >>> added = cluster.add_controller()
        >>> voter = admin.describe_quorum().voters[1]
        >>> admin.remove_raft_voter(voter.id, voter.directory_id)
        >>> [voter.id for voter in admin.describe_quorum().voters]
        [0]
        """
        requests.quorum.remove_voter(self._within(timeout), *_voter(voter_id, directory_id))

    def describe_features(self, *, timeout: Duration | None = None) -> FeatureDescription:
        """Return the cluster's feature levels, and the levels that a broker supports (KIP-584).

        Examples
        --------
        >>> "metadata.version" in admin.describe_features().finalized
        True
        """
        return requests.cluster.describe_features(self._within(timeout))

    def update_features(
        self,
        levels: Mapping[str, int],
        *,
        downgrade: Literal["safe", "unsafe"] | None = None,
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Change the levels of features (KIP-584).

        Parameters
        ----------
        levels : mapping of str to int
            The new level of each feature; 0 disables it.
        downgrade : {"safe", "unsafe"}, optional
            Allows lower levels. An unsafe downgrade may lose metadata.
        dry_run : bool
            Only check whether the change is possible.

        Raises
        ------
        pabal.errors.FeatureUpdateFailedError, pabal.errors.InvalidUpdateVersionError
            If a feature is unknown or cannot have its new level.

        Examples
        --------
        >>> level = admin.describe_features().finalized["metadata.version"]
        >>> admin.update_features({"metadata.version": level}, dry_run=True)
        """
        if downgrade not in requests.cluster.UPGRADE_TYPES:
            raise ValueError(f'downgrade must be "safe", "unsafe" or None, not {downgrade!r}')
        requests.cluster.update_features(
            self._within(timeout),
            {
                text(name, "a feature's name"): whole(level, f"the level of {name}", 0, 2**15 - 1)
                for name, level in mapping_of(levels, "levels by feature").items()
            },
            downgrade=downgrade,
            validate_only=flag(dry_run, "dry_run"),
        )

    def list_transactions(
        self, *, states: Iterable[str] = (), timeout: Duration | None = None
    ) -> list[TransactionListing]:
        """Return the transactional ids that this user may describe, in alphabetical order.

        Parameters
        ----------
        states : iterable of str, optional
            Only those in these states, e.g. ``["Ongoing"]``.

        Raises
        ------
        pabal.errors.KafkaError
            If a coordinator does not answer, so that the list would be incomplete.

        Examples
        --------
        >>> admin.list_transactions(states=["Ongoing"])
        []
        """
        wanted = [text(state, "a state") for state in items(states, "states")]
        known = requests.transactions.STATES
        if unknown := [state for state in wanted if state not in known]:
            raise ValueError(f"a state must be one of {', '.join(known)}, not {unknown[0]!r}")
        return requests.transactions.list_all(self._within(timeout), wanted)

    def describe_transactions(
        self, transactional_ids: Iterable[str], *, timeout: Duration | None = None
    ) -> dict[str, TransactionDescription]:
        """Return the current or last transaction of each id.

        Raises
        ------
        pabal.errors.TransactionalIdNotFoundError
            If an id does not exist, or this user may not describe it.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> with cluster.producer(transactional_id="till") as till, till.transaction():
        ...     _ = till.send("orders", b"tea").result()
        ...     admin.describe_transactions(["till"])["till"].state
        'Ongoing'
        """
        given = items(transactional_ids, "transactional_ids")
        wanted = [text(one, "a transactional id") for one in given]
        return requests.transactions.describe(self._within(timeout), wanted)

    def describe_producers(
        self, partitions: Iterable[tuple[str, int]], *, timeout: Duration | None = None
    ) -> dict[TopicPartition, tuple[ProducerState, ...]]:
        """Return the producers that the leader of each partition remembers. Needs READ on it.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such partition.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.describe_producers([("orders", 0)])
        {TopicPartition(topic='orders', partition=0): ()}
        """
        results = requests.transactions.producers(self._within(timeout), _partitions(partitions))
        return dict(sorted(results.all().items()))

    def create_acls(self, acls: Acl | Iterable[Acl], *, timeout: Duration | None = None) -> None:
        """Add rules to the access control lists. A rule that exists already is no error.

        Raises
        ------
        pabal.errors.SecurityDisabledError
            If the brokers have no ``authorizer.class.name``.
        pabal.errors.InvalidRequestError
            If a rule is invalid. The other rules may have been added.

        Examples
        --------
        >>> admin.create_acls(Acl("alice", "read", "topic", "orders"))
        """
        requests.security.create_acls(self._within(timeout), acls)

    def describe_acls(
        self, matching: Acl | AclFilter | None = None, *, timeout: Duration | None = None
    ) -> list[Acl]:
        """Return the rules that match a filter, or all, sorted by principal.

        Examples
        --------
        >>> admin.describe_acls(AclFilter("bob", resource_type="topic"))
        []
        """
        return requests.security.describe_acls(self._within(timeout), matching)

    def delete_acls(
        self,
        matching: Acl | AclFilter | Iterable[Acl | AclFilter],
        *,
        timeout: Duration | None = None,
    ) -> list[Acl]:
        """Delete these rules, or those that match these filters, and return the deleted ones.

        Examples
        --------
        >>> admin.create_acls(Acl("bob", "read", "topic", "orders"))
        >>> [str(rule) for rule in admin.delete_acls(AclFilter("bob"))]
        ['allow User:bob read on topic orders']
        """
        return requests.security.delete_acls(self._within(timeout), matching)

    def set_user(
        self,
        name: str,
        password: str,
        *,
        mechanisms: Iterable[str] | None = None,
        iterations: int = 4096,
        timeout: Duration | None = None,
    ) -> None:
        """Create a SCRAM user, or change the user's password (KIP-554).

        Parameters
        ----------
        name : str
            The user's name, without ``User:``. Apache Kafka refuses logins unless it is ASCII.
        password : str
            Only a salted hash of it is sent. That hash suffices for a login, so use TLS.
        mechanisms : iterable of {"SCRAM-SHA-256", "SCRAM-SHA-512"}, optional
            By default both. A mechanism that is left out keeps its old password.
        iterations : int
            The rounds of hashing, from 4096 to 16384.

        Examples
        --------
        >>> admin.set_user("bob", "correct horse")
        """
        requests.security.set_user(self._within(timeout), name, password, mechanisms, iterations)

    def delete_user(
        self,
        name: str,
        *,
        mechanisms: Iterable[str] | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Delete a user's SCRAM passwords, for these mechanisms or for all.

        The user's ACLs and quotas remain. On pabal, unlike on Kafka, the open connections end,
        and the delegation tokens go with the last password.

        Raises
        ------
        pabal.errors.ResourceNotFoundError
            If the user has none of these passwords.

        Examples
        --------
        >>> admin.set_user("bob", "correct horse")
        >>> admin.delete_user("bob")
        """
        requests.security.delete_user(self._within(timeout), name, mechanisms)

    def describe_users(
        self, names: Iterable[str] | None = None, *, timeout: Duration | None = None
    ) -> dict[str, dict[str, int]]:
        """Return the SCRAM users among ``names``, or all, with the iterations of each mechanism.

        Examples
        --------
        >>> admin.describe_users(["alice", "nobody"])
        {'alice': {'SCRAM-SHA-256': 4096, 'SCRAM-SHA-512': 4096}}
        """
        return requests.security.describe_users(self._within(timeout), names)

    def alter_quotas(
        self,
        entity: Mapping[str, str | None],
        limits: Mapping[str, float | None],
        *,
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Change some limits of an entity, and leave the others as they are (KIP-546).

        Parameters
        ----------
        entity : mapping
            A name for ``"user"``, for ``"client-id"``, for both, or for ``"ip"``. None stands for
            the default, which applies to each name without a limit of its own.
        limits : mapping
            ``producer_byte_rate``, ``consumer_byte_rate``, ``request_percentage`` and
            ``controller_mutation_rate``, or for an address ``connection_creation_rate``. Rates are
            per second and broker. None removes a limit.
        dry_run : bool
            Only check whether the limits can be changed.

        Raises
        ------
        pabal.errors.InvalidRequestError
            If the entity cannot have such a limit.

        Examples
        --------
        >>> admin.alter_quotas({"user": "alice"}, {"producer_byte_rate": 1_000_000})
        """
        is_trial = flag(dry_run, "dry_run")
        requests.security.alter_quotas(self._within(timeout), entity, limits, is_trial)

    def describe_quotas(
        self, entity: Mapping[str, str | None] | None = None, *, timeout: Duration | None = None
    ) -> list[Quota]:
        """Return the quotas whose entities include ``entity``, or all.

        Examples
        --------
        >>> admin.describe_quotas({"user": "bob"})
        []
        """
        return requests.security.describe_quotas(self._within(timeout), entity)

    def create_delegation_token(
        self,
        *,
        owner: str | None = None,
        renewers: Iterable[str] = (),
        max_lifetime: Duration | None = None,
        timeout: Duration | None = None,
    ) -> DelegationToken:
        """Create a token with which clients can log in as its owner (KIP-48).

        Parameters
        ----------
        owner : str, optional
            By default the principal of this client.
        renewers : iterable of str
            Further principals that may renew the token.
        max_lifetime : str, timedelta or float, optional
            At most, and by default, the brokers' ``delegation.token.max.lifetime.ms``.

        Raises
        ------
        pabal.errors.DelegationTokenAuthDisabledError
            If the brokers have no ``delegation.token.secret.key``.
        pabal.errors.DelegationTokenRequestNotAllowedError
            If this client is anonymous, or has logged in with a token itself.

        Examples
        --------
        >>> admin.create_delegation_token(owner="alice").owner
        'User:alice'
        """
        return requests.security.create_token(self._within(timeout), owner, renewers, max_lifetime)

    def renew_delegation_token(
        self, hmac: bytes, period: Duration | None = None, *, timeout: Duration | None = None
    ) -> datetime:
        """Keep a token valid for ``period`` from now, and return when it expires.

        The default period is the brokers' ``delegation.token.expiry.time.ms``.

        Examples
        --------
        >>> from datetime import timedelta
        >>> token = admin.create_delegation_token(max_lifetime=timedelta(hours=1))
        >>> admin.renew_delegation_token(token.hmac) == token.renewable_until
        True
        """
        return requests.security.renew_token(self._within(timeout), hmac, period)

    def expire_delegation_token(
        self, hmac: bytes, period: Duration | None = None, *, timeout: Duration | None = None
    ) -> datetime:
        """Let a token expire after ``period``, or at once, and return that time.

        Examples
        --------
        >>> token = admin.create_delegation_token()
        >>> admin.expire_delegation_token(token.hmac) < token.expires
        True
        """
        return requests.security.expire_token(self._within(timeout), hmac, period)

    def describe_delegation_tokens(
        self, owners: Iterable[str] | None = None, *, timeout: Duration | None = None
    ) -> list[DelegationToken]:
        """Return the tokens that this client may see, of these owners or renewers, or of all.

        Examples
        --------
        >>> admin.describe_delegation_tokens(["bob"])
        []
        """
        return requests.security.describe_tokens(self._within(timeout), owners)

    def create_link(
        self,
        name: str,
        source: Address,
        *,
        topics: Patterns = ".*",
        exclude: Patterns = (),
        groups: Patterns = ".*",
        source_config: Mapping[str, Any] | None = None,
        throttle: int | None = None,
        acls: bool | None = None,
        timeout: Duration | None = None,
    ) -> Link:
        """Let this pabal cluster copy topics from another one, or from Apache Kafka.

        Parameters
        ----------
        name : str
            Of the link: letters, digits, hyphens and underscores.
        source : str, list of str or Cluster
            ``host:port`` of some brokers of the source, as this cluster's brokers reach them.
        topics, groups : str or list of str
            Regular expressions for whole names, also of topics and groups that are created later.
            By default, all topics are copied, with the groups that have read them.
        exclude : str or list of str
            The same for topics that are not copied although they match ``topics``.
        source_config : mapping, optional
            A client's settings for TLS and the login at the source.
        throttle : int, optional
            The bytes per second that each broker may copy.
        acls : bool, optional
            True copies the source's ACLs, and applies its later grants and revocations when the
            link is promoted or fails over. False says that this cluster has its own ACLs, users and
            quotas, so that none of the source's count as left behind.

        Raises
        ------
        pabal.admin.LinkError
            If the brokers cannot use the source, or one of its topics has the name of another
            topic here. Nothing has changed then.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster() as tokyo, tokyo.admin() as admin:
        ...     admin.create_link("seoul", cluster.bootstrap_servers, topics="orders.*")
        <pabal.Link seoul>
        """
        site, limit = Site.of_source(source, source_config), self._limit(timeout)
        return create_link(
            self._site(), site, name, topics, groups, throttle, limit, exclude=exclude, acls=acls
        )

    def links(self, *, timeout: Duration | None = None) -> dict[str, Link]:
        """Return the links by which this cluster copies from others, by name.

        Examples
        --------
        >>> with cluster.admin() as admin:
        ...     admin.links()
        {}
        """
        return list_links(self._site(), self._limit(timeout))

    def _limit(self, timeout: Duration | None) -> float:
        return self._client.timeout if timeout is None else seconds(timeout, "timeout")

    def _within(self, timeout: Duration | None) -> Client:
        return self._client.patient(self._limit(timeout))

    def _site(self) -> Site:
        return Site(lambda: self._given, lambda: self._given)

    def close(self) -> None:
        """Close the client. Closing it again has no effect."""
        self._closed = True
        ending.unregister(self)
        self._client.close()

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

    __reduce__: Callable[..., Any] = Connected.__reduce__


def client_of(admin: Admin) -> Client:
    """Return the client behind ``admin``, for those parts of pabal that need further requests."""
    return admin._client


def connection_of(admin: Admin) -> dict[str, Any]:
    """Return the address and the login of ``admin``, as the arguments of any other client."""
    shared = admin._given.keys() & {"bootstrap_servers", "client_id", *SECURITY}
    return {name: admin._given[name] for name in shared}


def _resource(resource: str, name: TopicName | GroupName | BrokerId) -> tuple[str, str]:
    if text(resource, "resource") not in CONFIG_RESOURCES:
        choices = ", ".join(map(repr, CONFIG_RESOURCES))
        raise ValueError(f"resource must be one of {choices}, not {resource!r}")
    if isinstance(name, TopicName | GroupName):
        return resource, text(name, "name")
    return resource, str(whole(id_of(name), "name, as a broker's id,", 0, INT32))


def _partition(partition: tuple[TopicName, int]) -> TopicPartition:
    return TopicPartition(*topic_partition(partition))


def _partitions(partitions: Iterable[Partition]) -> list[TopicPartition]:
    return [TopicPartition(*one) for one in topic_partitions(partitions)]


def _replica(replica: object) -> tuple[str, int, int]:
    if not isinstance(replica, tuple) or len(replica) != 3:
        raise TypeError(f"a replica must be (topic, partition, broker), not {replica!r}")
    return *topic_partition(replica[:2]), whole(id_of(replica[2]), "a broker's id", 0, INT32)


def _voter(node: BrokerId, directory_id: str) -> tuple[int, str]:
    return whole(id_of(node), "a node's id", 0, INT32), text(directory_id, "directory_id")


def _timestamp(at: object) -> int:
    if isinstance(at, str) and not isinstance(position_in(at), datetime | timedelta):
        if at in _NAMED_OFFSETS:
            return _NAMED_OFFSETS[at]
        choices = ", ".join(map(repr, _NAMED_OFFSETS))
        raise ValueError(f"at must be {choices}, a datetime or milliseconds since 1970, not {at!r}")
    return timestamp_of(at, "at")


def _replicas(replicas: Sequence[Sequence[BrokerId]] | None) -> list[list[int]]:
    return [] if replicas is None else [broker_ids(one) for one in items(replicas, "replicas")]
