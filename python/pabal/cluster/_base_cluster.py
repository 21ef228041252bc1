"""`BaseCluster`: everything that a cluster can do through Kafka's protocol alone."""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import timedelta
from types import TracebackType
from typing import Any, Self, Unpack, get_args
lazy from pathlib import Path

from pabal._base.arguments import (
    Connected,
    GroupName,
    TopicName,
    flag,
    text,
    topic_count,
    topic_name,
)
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._base.real_time import monotonic
from pabal._protocol.properties import topic_properties
from pabal.admin._balancing.defaults import DEFAULT_THROTTLE
from pabal.cluster import _access
from pabal.cluster._access import Resources
from pabal.cluster._backend import Backend
lazy from pabal._client import requests
lazy from pabal._client.consuming.consumer import Consumer
lazy from pabal._client.producing.producer import Producer
lazy from pabal._client.settings import (
    AdminSettings,
    ConsumerArguments,
    ProducerArguments,
    QueueArguments,
)
lazy from pabal._console import Console
lazy from pabal._protocol.acls import Acl
lazy from pabal._queues import Queue
lazy from pabal.admin._admin import Admin
lazy from pabal.admin._balancing.plan import Plan
lazy from pabal.admin._balancing.scope import Factors, Topics
lazy from pabal.admin._group import Group, group_of
lazy from pabal.admin._links.creation import Patterns
lazy from pabal.admin._links.link import Link, create_link, list_links
lazy from pabal.cluster._aio import AsyncioClients
lazy from pabal.cluster._client_settings import Library
lazy from pabal.cluster._linking import site_of, source_site
lazy from pabal.cluster._topic import Topic, topic_of
lazy from pabal.cluster._waiting import wait_until, wait_until_in_sync
lazy from pabal.connect._worker import Worker
lazy from pabal.registry import Registry
lazy from pabal.streams import Streams

__all__ = ["BaseCluster", "deadline_of"]


@guiding(known_as="Cluster")
class BaseCluster(Connected):
    """What `pabal.Cluster` and `ConnectedCluster` share. Use it to annotate code that takes both.

    Examples
    --------
    >>> def prepare(target: BaseCluster) -> None:
    ...     target.create_topic("orders", exist_ok=True)
    >>> prepare(cluster)
    >>> list(cluster.topics())
    ['orders']
    """

    _backend: Backend

    @property
    def cluster_id(self) -> str:
        """The cluster id, which stays the same as long as the data exist."""
        return self._backend.cluster_id

    @property
    def is_closed(self) -> bool:
        """Whether `close` was called."""
        return self._backend.is_closed

    @abstractmethod
    def close(self) -> None:
        """End everything that this object has started."""

    # Clients and services

    @property
    def bootstrap_servers(self) -> str:
        """The value for a client's ``bootstrap.servers``: ``host:port`` of the brokers."""
        return self._backend.bootstrap_servers

    def client_settings(
        self, user: str | None = None, library: Library = "pabal", *, listener: str | None = None
    ) -> dict[str, Any]:
        """The settings with which a client connects: addresses, certificates and login.

        Parameters
        ----------
        user : str, optional
            By default the login of `Cluster.connect`, or with `Security` the super user ``pabal``.
        library : {"pabal", "librdkafka", "confluent-kafka", "java", "kafka-python", "aiokafka"}
            The client library for which the settings are named.
        listener : str, optional
            One of `listeners`; by default the first.

        Examples
        --------
        >>> cluster.client_settings(library="librdkafka")
        {'bootstrap.servers': '127.0.0.1:...', 'security.protocol': 'PLAINTEXT'}
        """
        try:
            return self._backend.client_settings(user, library, listener)
        except RuntimeError, ValueError:
            if user == "pabal" or user not in get_args(Library):
                raise
            raise ValueError(f'there is no user {user}; write library="{user}"') from None

    def client_properties(self, user: str | None = None, *, listener: str | None = None) -> Path:
        """A file with Java's `client_settings`, for ``--command-config``. `close` removes it.

        Examples
        --------
        >>> print(cluster.client_properties().read_text(), end="")
        bootstrap.servers=127.0.0.1:...
        security.protocol=PLAINTEXT
        """
        return self._backend.client_properties(user, listener)

    def producer(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ProducerArguments],
    ) -> Producer:
        """A `pabal.Producer` that is connected to this cluster. It takes the same settings.

        ``user=`` names the user as whom the producer logs in. By default, it uses the login of
        `Cluster.connect`, or the super user of a cluster with `Security`. ``listener=`` names the
        listener to which it connects. `consumer`, `queue` and `admin` take both arguments too.

        Examples
        --------
        >>> with cluster.producer(acks="all") as producer:
        ...     producer.send("orders", b"tea").result().partition
        0
        """
        arguments = self._backend.client_arguments(config, user, listener)
        return self._backend.adopt(Producer(**arguments))

    def consumer(
        self,
        *topics: TopicName,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ConsumerArguments],
    ) -> Consumer:
        """A `pabal.Consumer` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     consumer.poll(timeout=10)[0].value
        b'tea'
        """
        arguments = self._backend.client_arguments(config, user, listener)
        return self._backend.adopt(Consumer(*topics, **arguments))

    def queue(
        self,
        *topics: TopicName,
        group: GroupName,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[QueueArguments],
    ) -> Queue:
        """A `pabal.Queue` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders", tries=5, dead_letters=True) as queue:
        ...     queue.run(lambda job: print(job.value), until_empty=True)
        b'to ann'
        """
        arguments = self._backend.client_arguments(config, user, listener)
        servers = arguments.pop("bootstrap_servers")
        return self._backend.adopt(Queue(servers, *topics, group=group, **arguments))

    def admin(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[AdminSettings],
    ) -> Admin:
        """A `pabal.Admin` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> with cluster.admin() as admin:
        ...     admin.list_topics()
        []
        """
        arguments = self._backend.client_arguments(config, user, listener)
        return self._backend.adopt(Admin(**arguments))

    @property
    def aio(self) -> AsyncioClients:
        """The producer, consumer, queue and admin client for asyncio: ``cluster.aio.producer()``.

        Examples
        --------
        >>> import asyncio
        >>> async def main():
        ...     async with cluster.aio.producer() as producer:
        ...         return (await producer.send_and_wait("orders", b"tea")).offset
        >>> asyncio.run(main())
        0
        """
        return AsyncioClients(self._backend)

    def streams(self, id: str, *, user: str | None = None, **options: Any) -> Streams:
        """A `pabal.Streams` program with these options, which runs on this cluster.

        Examples
        --------
        >>> _ = producer.send("amounts", b"30").result()
        >>> shop = cluster.streams("shop")
        >>> amounts = shop.stream("amounts", int).peek(print)
        >>> shop.run(until="end")
        30
        """
        if user is None:
            return Streams(id, bootstrap_servers=self, **options)
        arguments = self._backend.client_arguments({"bootstrap_servers": self, **options}, user)
        return Streams(id, **arguments)

    def worker(self, *, user: str | None = None, **options: Any) -> Worker:
        """A `pabal.connect.Worker` with these options. It is closed with the cluster.

        Examples
        --------
        >>> with cluster.worker() as worker:
        ...     worker.statuses()
        {}
        """
        return self._backend.start_service(Worker, user, options)

    def registry(self, *, user: str | None = None, **options: Any) -> Registry:
        """A `pabal.registry.Registry` of schemas on a free port. It is closed with the cluster.

        Examples
        --------
        >>> with cluster.registry() as registry:
        ...     registry.url
        'http://127.0.0.1:...'
        """
        return self._backend.start_registry(user, options)

    def console(self, *, user: str | None = None, **options: Any) -> Console:
        """A `pabal.Console` with these options. It ends with the cluster.

        Examples
        --------
        >>> cluster.console()
        <pabal.Console at http://127.0.0.1:...>
        """
        # Under this id, its requests neither use up faults nor appear among `requests`.
        defaults = {"client_id": OWN_CLIENT_ID, "registry": self._backend.registry}
        return self._backend.start_service(Console, user, defaults | options)

    # Topics, groups and links

    def create_topic(
        self,
        name: TopicName,
        partitions: int | None = None,
        replication_factor: int | None = None,
        *,
        config: Mapping[str, object] | None = None,
        retention: str | timedelta | None = None,
        compact: bool = False,
        exist_ok: bool = False,
        replace: bool = False,
        dry_run: bool = False,
        timeout: Duration = 30.0,
    ) -> Topic:
        """Create a topic, and return when every partition has a leader and all brokers know it.

        The call waits at most three seconds for a broker that is cut off from the others, and as
        long for the controller to notice a killed one, which the partitions then avoid.

        Parameters
        ----------
        name : str
            Up to 249 letters, digits, dots, underscores and hyphens.
        partitions, replication_factor : int, optional
            By default, the brokers' ``num.partitions`` and ``default.replication.factor``.
        config : mapping, optional
            Topic configuration under Kafka's names, e.g. ``{"retention.ms": -1}``.
        retention : str or timedelta, optional
            How long records are kept, such as ``"7d"``.
        compact : bool
            Keep only the newest record of each key. With ``retention``, that record expires too.
        exist_ok : bool
            If the topic exists, return it. It is an error if that topic has too few partitions or
            replicas, or keeps less, and a `RuntimeWarning` if it differs in another way.
        replace : bool
            If the topic exists, delete it first, with all its records.
        dry_run : bool
            Only let the brokers check the request, and do not create the topic.
        timeout : str, timedelta or float
            How long it may take, in seconds.

        Raises
        ------
        pabal.errors.TopicAlreadyExistsError, pabal.errors.InvalidTopicError
            If the topic exists, or its name is not allowed.
        pabal.errors.InvalidConfigError
            If ``config`` has an unknown name or a bad value.

        Examples
        --------
        >>> cluster.create_topic("orders", partitions=6, config={"retention.ms": -1}).name
        'orders'
        """
        name = text(name, "name")
        client = self._backend.admin().within(seconds(timeout, "timeout"))
        properties = topic_properties(config, retention, compact)
        if retention is not None:
            requests.existing_topics.check_retention(client, name, properties, exist_ok=exist_ok)
        self._backend.await_fencing(client)
        if flag(replace, "replace") and not (exist_ok or dry_run):
            self._backend.announce_deletion(name)
        topic_id = requests.existing_topics.create(
            client,
            name,
            topic_count(partitions, "partitions"),
            topic_count(replication_factor, "replication_factor"),
            properties,
            exist_ok=flag(exist_ok, "exist_ok"),
            replace=flag(replace, "replace"),
            validate_only=flag(dry_run, "dry_run"),
        )
        if not dry_run:
            self._backend.await_new_topic(name, topic_id)
        return self._topic(name, topic_id)

    def delete_topic(
        self, name: TopicName, *, force: bool = False, timeout: Duration = 30.0
    ) -> None:
        """Delete a topic with all its records.

        The topics in which brokers and services keep their state need ``force``.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.
        """
        name, limit = text(name, "name"), seconds(timeout, "timeout")
        requests.own_topics.guard(self._backend.admin().within(limit), "delete", [name], force)
        self._backend.delete_topic(name, limit)

    def topic(self, name: TopicName) -> Topic:
        """The topic with this name.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.
        """
        if self._backend.lacks_its_data:
            return self.create_topic(name, exist_ok=True)
        described = requests.topics.describe(self._backend.admin(), topic_name(text(name, "name")))
        return self._topic(described.name, described.id)

    def topics(self) -> dict[str, Topic]:
        """All topics that the user may describe, by name. Internal topics are left out."""
        listing = self._backend.admin().topic_ids().items()
        return {name: self._topic(name, topic_id) for name, topic_id in listing}

    def _topic(self, name: str, topic_id: str) -> Topic:
        return topic_of(self._backend, name, topic_id)

    def group(self, group_id: GroupName) -> Group:
        """The consumer group or share group with this id, which need not exist yet.

        Examples
        --------
        >>> cluster.group("readers")
        <pabal.Group 'readers'>
        """
        return group_of(self._backend.admin, self._backend.client_arguments, group_id)

    def groups(self) -> dict[str, Group]:
        """All groups that the user may describe, by id."""
        listed = requests.groups.list_all(self._backend.admin())
        return {one.id: self.group(one.id) for one in listed}

    def link(
        self,
        source: BaseCluster | str | Sequence[str],
        *,
        topics: Patterns = ".*",
        exclude: Patterns = (),
        groups: Patterns = ".*",
        name: str = "source",
        source_config: Mapping[str, Any] | None = None,
        throttle: int | None = None,
        acls: bool | None = None,
        timeout: Duration = 30.0,
    ) -> Link:
        """Copy topics from another cluster, continuously, with the same offsets.

        Parameters
        ----------
        source : Cluster, str or list of str
            A cluster, or the addresses of any pabal or Apache Kafka.
        topics, exclude, groups, name, source_config, throttle, acls
            As in `pabal.Admin.create_link`.

        Examples
        --------
        >>> import pabal
        >>> _ = producer.send("orders", b"tea").result()
        >>> with pabal.Cluster() as tokyo:
        ...     tokyo.link(cluster, topics="orders.*").wait_until_in_sync()
        ...     tokyo.topic("orders").offsets()
        ((0, 1),)
        """
        origin = source._backend if isinstance(source, BaseCluster) else source
        site = source_site(origin, source_config)
        limit = seconds(timeout, "timeout")
        home = site_of(self._backend)
        return create_link(
            home, site, name, topics, groups, throttle, limit, exclude=exclude, acls=acls
        )

    def links(self, *, timeout: Duration = 30.0) -> dict[str, Link]:
        """The links by which this cluster copies from others, by name.

        Examples
        --------
        >>> cluster.links()
        {}
        """
        return list_links(site_of(self._backend), seconds(timeout, "timeout"))

    def balance(
        self,
        *,
        replication_factors: Factors | None = None,
        only: Topics | None = None,
        exclude: Topics = (),
        throttle: int | None = DEFAULT_THROTTLE,
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> Plan:
        """Spread replicas, bytes and leaders evenly over brokers and racks, with few moves.

        Parameters
        ----------
        replication_factors : mapping of str to int, optional
            New replication factors, by topic. If given, only these topics are changed.
        only, exclude : str or iterable of str, optional
            Move only the replicas of these topics, or of all topics except these.
        dry_run : bool
            Only return the plan, which shows the moves and has a method ``run``.
        throttle, timeout
            As in `pabal.balancing.Plan.run`.

        Raises
        ------
        ValueError
            If a topic is unknown, or there are too few brokers for it.

        Examples
        --------
        >>> orders = cluster.create_topic("orders", partitions=2)
        >>> _ = cluster.add_broker()
        >>> len(cluster.balance().moves)
        1
        >>> [partition.leader for partition in orders.describe()]
        [1, 0]
        """
        plan = self._backend.plan((), replication_factors, only, exclude)
        if not flag(dry_run, "dry_run"):
            plan.run(throttle=throttle, timeout=timeout)
        return plan

    def wait_until[T](
        self, condition: Callable[[], T], *, what: str = "", timeout: Duration = 30.0
    ) -> T:
        """Return the result of ``condition`` as soon as it is true.

        The condition is called every few milliseconds. If it raises an error of ``pabal.errors``,
        the wait goes on, because requests can fail while leaders change.

        Parameters
        ----------
        condition : callable
            Called without arguments.
        what : str
            A name for the condition, for the message of the `TimeoutError`.

        Raises
        ------
        TimeoutError
            If the condition is not true in time. The message has its last result, and the brokers
            that are down.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     cluster.broker(0).kill()
        ...     cluster.wait_until(lambda: orders.partition(0).leader > 0)
        True
        """
        if not callable(condition):
            raise TypeError(f"condition must be callable, got {type(condition).__name__}")
        return wait_until(
            condition,
            self._backend.brokers,
            what=what or getattr(condition, "__name__", "the condition"),
            checks=self._backend.wait_checks,
            timeout=seconds(timeout, "timeout"),
        )

    def wait_until_in_sync(self, *, timeout: Duration = 30.0) -> None:
        """Return when every partition has a leader and all its replicas are in sync.

        Raises
        ------
        TimeoutError
            If some partitions are not in sync in time. The message names them.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     cluster.broker(0).kill()
        ...     cluster.broker(0).restart()
        ...     cluster.wait_until_in_sync()
        ...     len(orders.partition(0).isr)
        3
        """
        wait_until_in_sync(self._backend.admin, self._backend.brokers, seconds(timeout, "timeout"))

    # Users, ACLs and quotas

    @abstractmethod
    def add_user(self, user: str, password: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Add a user or change a password, and return when the login works."""

    @abstractmethod
    def revoke_user(self, user: str, *, timeout: Duration = 30.0) -> None:
        """Make a user's login invalid. The user's ACLs stay."""

    def allow(
        self, user: str, *operations: str, timeout: Duration = 30.0, **resources: Unpack[Resources]
    ) -> list[Acl]:
        """Add ACLs that allow operations, and return them when all brokers apply them.

        Parameters
        ----------
        user : str
            A user's name, or ``"*"`` for all users.
        *operations : str
            Kafka's operations, such as ``"read"``, ``"write"``, ``"describe"`` or ``"all"``; or
            ``"produce"`` and ``"consume"`` for all that such a client needs.
        **resources
            ``topic``, ``group`` and ``transactional_id``, each a name, a list or ``"*"``, and
            ``cluster=True``. With ``prefixed=True`` the names are prefixes; ``host`` limits the
            ACLs to one IP address.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     _ = cluster.allow("alice", "produce", topic="orders")
        ...     with cluster.producer(user="alice") as producer:
        ...         producer.send("orders", b"tea").result().offset
        0
        """
        return _access.add_rules(
            self._backend, "allow", user, operations, resources, deadline_of(timeout)
        )

    def deny(
        self, user: str, *operations: str, timeout: Duration = 30.0, **resources: Unpack[Resources]
    ) -> list[Acl]:
        """Add ACLs that deny operations, with the arguments of `allow`. A denial always wins.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     cluster.deny("alice", "read", topic="salaries")[0].permission
        'deny'
        """
        return _access.add_rules(
            self._backend, "deny", user, operations, resources, deadline_of(timeout)
        )

    def revoke(self, acls: Iterable[Acl], *, timeout: Duration = 30.0) -> None:
        """Remove ACLs that `allow` or `deny` returned, and return when no broker applies them.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     reading = cluster.allow("alice", "read", topic="orders")
        ...     cluster.revoke(reading)
        """
        _access.revoke(self._backend, acls, deadline_of(timeout))

    def set_quota(
        self,
        user: str | None = None,
        *,
        client_id: str | None = None,
        timeout: Duration = 30.0,
        **limits: float | None,
    ) -> None:
        """Limit a user, a client id or their pair, and return when all brokers apply the limits.

        Parameters
        ----------
        user, client_id : str, optional
            A name, or ``"*"`` for each one that has no quota of its own.
        **limits : float or None
            For each broker: ``producer_byte_rate``, ``consumer_byte_rate``,
            ``request_percentage`` and ``controller_mutation_rate``. None removes a limit.

        Examples
        --------
        >>> cluster.set_quota(client_id="import", producer_byte_rate=1_000_000)
        """
        _access.set_quota(self._backend, user, client_id, limits, deadline_of(timeout))

    def __enter__(self) -> Self:
        self._backend.check_open()
        return self

    @abstractmethod
    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None: ...


def deadline_of(timeout: Duration) -> float:
    """Return the monotonic time at which a call with this ``timeout`` has to end."""
    return monotonic() + seconds(timeout, "timeout")
