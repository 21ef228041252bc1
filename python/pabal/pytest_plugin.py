"""Fixtures for pytest that test Kafka applications against real brokers.

Pytest loads the plugin if pabal is installed. A cluster starts when the first test uses it.

================================  ==========================================================
``pabal_cluster``                 a cluster for the session; each pytest-xdist worker has one
``pabal_topic``                   a topic for one test, deleted after it
``pabal_topic_factory``           creates more such topics, with a name if the test needs one
``pabal_cluster_factory``         creates clusters for one test, which may kill and close them
``pabal_worker``                  runs connectors for one test
``pabal_streams``                 runs a `pabal.Streams` in memory, on virtual time
``pabal_secure_cluster``          a cluster for one test, with TLS, users and ACLs
``pabal_async_topic_factory``     the same as a coroutine, for async tests
``pabal_async_cluster_factory``   the same as a coroutine, for async tests
================================  ==========================================================

``@pytest.mark.pabal(config=…, isolation=…, brokers=…)`` selects a cluster with other options; tests
with equal options share it. ``@pytest.mark.pabal_topic(partitions=…, config=…)`` sets the options
of ``pabal_topic``. The ini options ``pabal_config``, ``pabal_isolation`` and ``pabal_brokers`` set
the defaults of all tests. ``@pytest.mark.pabal_security(…)`` takes the arguments of
`pabal.Security` for ``pabal_secure_cluster``.

The report of a failed test shows the last records of its topics, the state of its groups and the
last log lines of the brokers.
"""

from __future__ import annotations

import re
import uuid
from collections.abc import Callable, Generator, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol, cast
from weakref import WeakKeyDictionary

import pytest

if TYPE_CHECKING:
    import os

    from pluggy import Result

    from pabal.cluster import Cluster, Security, Topic
    from pabal.cluster.broker import Isolation
    from pabal.connect.worker import Worker
    from pabal.streams import TestDriver

__all__ = [
    "AsyncClusterFactory",
    "AsyncTopicFactory",
    "ClusterFactory",
    "TopicFactory",
    "pabal_async_cluster_factory",
    "pabal_async_topic_factory",
    "pabal_cluster",
    "pabal_cluster_factory",
    "pabal_secure_cluster",
    "pabal_streams",
    "pabal_topic",
    "pabal_topic_factory",
    "pabal_worker",
]


class TopicFactory(Protocol):
    """The type of the fixture ``pabal_topic_factory``."""

    def __call__(
        self,
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
    ) -> Topic:
        """Create a topic that is deleted after the test; by default with a unique name."""
        ...


class ClusterFactory(Protocol):
    """The type of the fixture ``pabal_cluster_factory``."""

    def __call__(
        self,
        brokers: int = 1,
        *,
        config: Mapping[str, object] | None = None,
        isolation: Isolation = "thread",
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
    ) -> Cluster:
        """Start a cluster that is closed after the test, with the parameters of `Cluster`."""
        ...


class AsyncTopicFactory(Protocol):
    """The type of the fixture ``pabal_async_topic_factory``."""

    async def __call__(
        self,
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
    ) -> Topic:
        """Create a topic as `TopicFactory` does, without blocking the event loop."""
        ...


class AsyncClusterFactory(Protocol):
    """The type of the fixture ``pabal_async_cluster_factory``."""

    async def __call__(
        self,
        brokers: int = 1,
        *,
        config: Mapping[str, object] | None = None,
        isolation: Isolation = "thread",
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
    ) -> Cluster:
        """Start a cluster as `ClusterFactory` does, without blocking the event loop."""
        ...


@dataclass(frozen=True)
class _Options:
    """The options of a shared cluster. Tests with equal options use the same one."""

    brokers: int
    isolation: str
    config: tuple[tuple[str, str], ...]


class _Clusters:
    """The session's shared clusters, by their options."""

    def __init__(self) -> None:
        self._running: dict[_Options, Cluster] = {}

    def get(self, options: _Options) -> Cluster:
        cluster = self._running.get(options)
        if cluster is None:
            from pabal.cluster import Cluster

            cluster = self._running[options] = Cluster(
                options.brokers,
                isolation=cast("Isolation", options.isolation),
                config=dict(options.config),
            )
        return cluster

    def started(self, options: _Options) -> Cluster | None:
        """The cluster with these options, if a test has started it."""
        return self._running.get(options)

    def mend(self, options: _Options) -> None:
        """Restart the brokers that an earlier test stopped, killed or paused.

        Raises
        ------
        RuntimeError
            If an earlier test closed the cluster.
        """
        cluster = self._running.get(options)
        if cluster is None:
            return
        if cluster.is_closed:
            raise RuntimeError(
                "an earlier test closed pabal_cluster, which all tests share; "
                "a test that closes its cluster must use pabal_cluster_factory"
            )
        for broker in cluster.brokers:
            if broker.is_paused:
                broker.resume()
        cluster.heal()
        cluster.start()
        cluster._timeline = None  # An earlier test's is no part of this one's report.

    def close(self) -> None:
        while self._running:
            _, cluster = self._running.popitem()
            cluster.close()


@dataclass
class _Used:
    """The topics and clusters that one test created, for its report."""

    topics: dict[str, Cluster] = field(default_factory=dict)
    clusters: list[Cluster] = field(default_factory=list)


# Pytest loads this plugin into every project of an environment, so it uses only what pytest 6.2 and
# pluggy 1.0 offer: no stash, and hook wrappers of the older style.
_clusters_of: WeakKeyDictionary[pytest.Config, _Clusters] = WeakKeyDictionary()
_used_by: WeakKeyDictionary[pytest.Item, _Used] = WeakKeyDictionary()
_FIXTURES = frozenset(
    (
        "pabal_async_cluster_factory",
        "pabal_async_topic_factory",
        "pabal_cluster",
        "pabal_cluster_factory",
        "pabal_secure_cluster",
        "pabal_topic",
        "pabal_topic_factory",
    )
)
_MARKERS = (
    "pabal(config={}, isolation='thread', brokers=1): options of pabal_cluster for this test",
    "pabal_topic(partitions=None, replication_factor=None, config={}): options of pabal_topic",
    "pabal_security(users=['alice', 'bob'], ...): the pabal.Security of pabal_secure_cluster",
)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the ini options."""
    parser.addini(
        "pabal_config",
        "broker properties of pabal_cluster, one name=value per line",
        type="linelist",
        default=[],
    )
    parser.addini(
        "pabal_isolation",
        "where the brokers of pabal_cluster run: thread (in the tests' process) or process",
        default="thread",
    )
    parser.addini("pabal_brokers", "number of brokers of pabal_cluster", default="1")


def pytest_configure(config: pytest.Config) -> None:
    """Register the markers."""
    for marker in _MARKERS:
        config.addinivalue_line("markers", marker)
    _clusters_of[config] = _Clusters()


def pytest_unconfigure(config: pytest.Config) -> None:
    """Close the clusters that are left when a session ends early."""
    clusters = _clusters_of.pop(config, None)
    if clusters is not None:
        clusters.close()


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Give each test the cluster that its marker selects."""
    if "pabal_cluster" not in metafunc.fixturenames:
        return
    if metafunc.definition.get_closest_marker("pabal") is None:
        return
    try:
        options = _options(metafunc.definition)
    except (pytest.UsageError, TypeError, ValueError) as error:
        message = f"{metafunc.definition.nodeid}: {error}"
        raise pytest.fail.Exception(message, pytrace=False) from None
    metafunc.parametrize(
        "pabal_cluster",
        [options],
        indirect=True,
        scope="session",
        ids=[getattr(pytest, "HIDDEN_PARAM", "pabal")],
    )


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Repair the shared cluster if an earlier test damaged it."""
    if "pabal_cluster" in getattr(item, "fixturenames", ()):
        _clusters_of[item.config].mend(_options(item))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, Result[pytest.TestReport], None]:
    """Add the state of its clusters to the report of a failed test."""
    outcome = yield
    if outcome.excinfo is not None:
        return
    report = outcome.get_result()
    if report.failed and not _FIXTURES.isdisjoint(getattr(item, "fixturenames", ())):
        used = _used_by.get(item, _Used())
        clusters = list(used.clusters)
        if "pabal_cluster" in getattr(item, "fixturenames", ()):
            shared = _clusters_of[item.config].started(_options(item))
            if shared is not None:
                clusters.insert(0, shared)
        if clusters:
            from pabal.cluster.autopsy import autopsy

            text = "\n\n".join(autopsy(cluster, own=used.topics) for cluster in clusters)
            report.sections.append(("pabal", text))


def _options(item: pytest.Item) -> _Options:
    """The options of the ini file, overridden by the test's markers, the nearest one last."""
    from pabal.properties import property_text

    config = item.config
    properties: dict[str, str] = {}
    for line in config.getini("pabal_config"):
        name, equals, value = line.partition("=")
        if not equals:
            raise pytest.UsageError(f"pabal_config: expected name=value, not {line!r}")
        properties[name.strip()] = value.strip()
    options: dict[str, Any] = {
        "isolation": config.getini("pabal_isolation"),
        "brokers": _number("pabal_brokers", config.getini("pabal_brokers")),
    }
    for marker in reversed(list(item.iter_markers("pabal"))):
        _refuse_unknown(marker, ("config", "isolation", "brokers"))
        given = dict(marker.kwargs)
        for name, value in dict(given.pop("config", {})).items():
            properties[name] = property_text(name, value)
        options.update(given)
    return _Options(config=tuple(sorted(properties.items())), **options)


def _number(name: str, text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise pytest.UsageError(f"{name} must be a number, not {text!r}") from None


def _refuse_unknown(marker: pytest.Mark, known: tuple[str, ...]) -> None:
    wrong = [str(argument) for argument in marker.args]
    wrong += [name for name in marker.kwargs if name not in known]
    if wrong:
        raise pytest.UsageError(
            f"@pytest.mark.{marker.name} takes {', '.join(f'{name}=' for name in known)}, "
            f"not {', '.join(wrong)}"
        )


def _unique_name(test: str) -> str:
    """A unique topic name that contains the name of the test."""
    words = re.sub(r"[^a-zA-Z0-9._-]+", "-", test).strip("-.")[:60]
    return f"{words}-{uuid.uuid4().hex[:8]}"


def _used(request: pytest.FixtureRequest) -> _Used:
    return _used_by.setdefault(request.node, _Used())


@pytest.fixture(scope="session")
def pabal_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A `pabal.Cluster` that all tests share; connect to its ``bootstrap_servers``.

    It starts when the first test uses it. Brokers that a test kills are restarted for the next one.
    """
    clusters = _clusters_of[request.config]
    options = getattr(request, "param", None)
    yield clusters.get(_options(cast("pytest.Item", request.node)) if options is None else options)
    # Clusters with other options stay open, because later tests may use them again.


@pytest.fixture
def pabal_topic_factory(
    request: pytest.FixtureRequest, pabal_cluster: Cluster
) -> Iterator[TopicFactory]:
    """A function that creates topics in ``pabal_cluster`` and deletes them after the test.

    Name the topic if the tested program expects a certain name, as in
    ``pabal_topic_factory("orders", partitions=3)``. By default the name is unique.
    """
    used = _used(request)

    def create(
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
    ) -> Topic:
        topic = pabal_cluster.create_topic(
            _unique_name(request.node.name) if name is None else name,
            partitions,
            replication_factor,
            config=config,
        )
        used.topics[topic.name] = pabal_cluster
        return topic

    yield create
    for name in used.topics:
        _delete(pabal_cluster, name)


@pytest.fixture
def pabal_topic(request: pytest.FixtureRequest, pabal_topic_factory: Callable[..., Topic]) -> Topic:
    """A `pabal.Topic` for one test, with a unique name, ``pabal_topic.name``."""
    options: dict[str, Any] = {}
    for marker in reversed(list(request.node.iter_markers("pabal_topic"))):
        _refuse_unknown(marker, ("partitions", "replication_factor", "config"))
        options.update(marker.kwargs)
    return pabal_topic_factory(**options)


@pytest.fixture
def pabal_worker(pabal_cluster: Cluster, pabal_topic_factory: TopicFactory) -> Iterator[Worker]:
    """A `pabal.connect.Worker` for one test.

    Its connectors, their offsets and the topics that they created are deleted after the test.
    """
    # Depending on the topic factory ends the connectors before the test's topics are deleted.
    worker = pabal_cluster.worker(offsets_topic=_unique_name("connect-offsets"))
    yield worker
    pabal_cluster.start()  # The test may have killed brokers.
    worker._erase()


@pytest.fixture
def pabal_streams() -> type[TestDriver]:
    """Runs a program in memory: ``pabal_streams(shop, partitions=3)``.

    See `pabal.streams.TestDriver`.
    """
    from pabal.streams import TestDriver

    return TestDriver


@pytest.fixture
def pabal_cluster_factory(request: pytest.FixtureRequest) -> Iterator[ClusterFactory]:
    """A function that starts clusters for one test and closes them after it."""
    used = _used(request)

    def start(
        brokers: int = 1,
        *,
        config: Mapping[str, object] | None = None,
        isolation: Isolation = "thread",
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
    ) -> Cluster:
        from pabal.cluster import Cluster

        cluster = Cluster(
            brokers, config=config, isolation=isolation, data_dir=data_dir, security=security
        )
        used.clusters.append(cluster)
        return cluster

    yield start
    while used.clusters:
        used.clusters.pop().close()


@pytest.fixture
def pabal_secure_cluster(
    request: pytest.FixtureRequest, pabal_cluster_factory: ClusterFactory
) -> Cluster:
    """A `pabal.Cluster` for one test, with TLS and the users alice and bob, who have no rights.

    Connect with its ``client_settings("alice")``, and give rights with its ``allow``.
    """
    from pabal.cluster import Security

    given: dict[str, Any] = {}
    for marker in reversed(list(request.node.iter_markers("pabal_security"))):
        _refuse_unknown(marker, ("tls", "users", "mechanism", "mutual_tls", "acls", "super_users"))
        given.update(marker.kwargs)
    if given.get("mechanism", True) or given.get("mutual_tls"):
        given.setdefault("users", ["alice", "bob"])
    options = _options(request.node)
    return pabal_cluster_factory(
        options.brokers,
        config=dict(options.config),
        isolation=cast("Isolation", options.isolation),
        security=Security(**given),
    )


@pytest.fixture
def pabal_async_topic_factory(pabal_topic_factory: TopicFactory) -> AsyncTopicFactory:
    """Like ``pabal_topic_factory``, as a coroutine; works with any plugin that runs asyncio."""

    async def create(
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
    ) -> Topic:
        import asyncio

        return await asyncio.to_thread(
            pabal_topic_factory,
            name,
            partitions=partitions,
            replication_factor=replication_factor,
            config=config,
        )

    return create


@pytest.fixture
def pabal_async_cluster_factory(pabal_cluster_factory: ClusterFactory) -> AsyncClusterFactory:
    """Like ``pabal_cluster_factory``, as a coroutine; works with any plugin that runs asyncio."""

    async def start(
        brokers: int = 1,
        *,
        config: Mapping[str, object] | None = None,
        isolation: Isolation = "thread",
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
    ) -> Cluster:
        import asyncio

        return await asyncio.to_thread(
            pabal_cluster_factory,
            brokers,
            config=config,
            isolation=isolation,
            data_dir=data_dir,
            security=security,
        )

    return start


def _delete(cluster: Cluster, name: str) -> None:
    """Delete a topic, unless the test already deleted it."""
    from pabal.errors import UnknownTopicOrPartitionError

    cluster.start()  # The test may have killed brokers.
    try:
        cluster.delete_topic(name)
    except UnknownTopicOrPartitionError:
        pass
