"""Fixtures for pytest that test Kafka applications against real brokers.

Pytest loads the plugin if pabal is installed. A cluster starts when the first test uses it.

================================  ==========================================================
``pabal_cluster``                 a cluster for the session; each pytest-xdist worker has one
``pabal_topic``                   a topic for one test, deleted after it
``pabal_topic_factory``           creates more such topics, with a name if the test needs one
``pabal_cluster_factory``         creates clusters for one test, which may kill and close them
``pabal_registry``                a schema registry for one test
``pabal_application``             runs a command or function as a child process for one test
``pabal_application_factory``     the same for fixtures of a class, module or session
``pabal_worker``                  runs connectors for one test
``pabal_streams``                 runs a `pabal.Streams` in memory, on virtual time
``pabal_secure_cluster``          a cluster for one test, with TLS, users and ACLs
``pabal_linked_clusters``         two clusters for one test, of which one copies the other
``pabal_async_topic_factory``     the same as a coroutine, for async tests
``pabal_async_cluster_factory``   the same as a coroutine, for async tests
================================  ==========================================================

A fixture's marker has its name. ``@pytest.mark.pabal_cluster(brokers=…, config=…, fresh=…)`` sets
the options of a test's clusters; tests with equal options share ``pabal_cluster``. Ini options such
as ``pabal_brokers`` set the defaults. ``@pytest.mark.pabal_topic(partitions=…, config=…)`` sets the
options of ``pabal_topic``, and ``@pytest.mark.pabal_secure_cluster(…)`` its `pabal.Security`. In a
test without these two fixtures, the markers apply to the factories.

With the ini option ``pabal_port`` or ``pabal_env``, every test has the cluster without a fixture.
The latter names environment variables that get its address before the application is imported.

``like_kafka=True``, the ini option ``pabal_like_kafka`` and ``--pabal-like-kafka`` give the
clusters Kafka's answers and defaults. With a value such as ``3.7``, they imitate that release. A
list in the marker runs the test once on each release.

Before each test, ``pabal_cluster`` gets its brokers, network, clock and settings back as the
fixtures of wider scope left them, and the transactions that tests have abandoned are aborted. With
``fresh=True`` or ``--pabal-fresh``, all topics, records and groups of earlier tests are removed. A
cluster that cannot be restored is replaced with a warning, and its fixtures are set up again.

``@pytest.mark.pabal_faults(rounds=…, fatal=…, spare=…, may_raise=…)`` runs a test again and
again under faults, and prints the shortest list of them that fails it.

The report of a failed test shows the last records of its topics, the state of its groups, its
faults, its last requests and the last log lines of the brokers, and links to a picture. It also
says what was undone before the test.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
import uuid
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from types import LazyImportType
from typing import Any, NamedTuple, Protocol, cast
lazy import asyncio
lazy from datetime import timedelta

import pytest
lazy from pluggy import Result

lazy from pabal._base.guesses import hint
lazy from pabal._base.local_clusters import OWN_CLIENT_ID
lazy from pabal._host import exit_status
lazy from pabal._host.crashes import keep_standard_error
lazy from pabal._protocol.like_kafka import is_release_word, within
lazy from pabal._testing.applications import Applications
lazy from pabal._testing.early_cluster import EarlyCluster
lazy from pabal._testing.failure_pages import save_pictures
lazy from pabal._testing.fault_runs import applications_of
lazy from pabal._testing.fault_search import FaultSearch
lazy from pabal._testing.forgotten_awaits import ForgottenAwaits
lazy from pabal._testing.last_checks import LastChecks
lazy from pabal._testing.options import MARKERS, marked, parse_like_kafka, starts_early
lazy from pabal._testing.releases import parametrize_releases
lazy from pabal._testing.sharing import SharedClusters
lazy from pabal.admin._links.link import Link
lazy from pabal.cluster import Cluster, Security, Topic
lazy from pabal.cluster._autopsy import Start, autopsy
lazy from pabal.cluster._broker import Isolation
lazy from pabal.cluster._cluster import parts_of
lazy from pabal.cluster._environment import cluster_variables
lazy from pabal.cluster._layout import Ports
lazy from pabal.connect._hosting import Hosting
lazy from pabal.connect._worker import Worker
lazy from pabal.errors import PabalError, TopicAlreadyExistsError, UnknownTopicOrPartitionError
lazy from pabal.registry import Registry
lazy from pabal.streams import TestDriver

__all__ = [
    "AsyncClusterFactory",
    "AsyncTopicFactory",
    "ClusterFactory",
    "LinkedClusters",
    "TopicFactory",
    "pabal_application",
    "pabal_application_factory",
    "pabal_async_cluster_factory",
    "pabal_async_topic_factory",
    "pabal_cluster",
    "pabal_cluster_factory",
    "pabal_linked_clusters",
    "pabal_registry",
    "pabal_secure_cluster",
    "pabal_streams",
    "pabal_topic",
    "pabal_topic_factory",
    "pabal_worker",
]


def __dir__() -> list[str]:
    """Leave out the lazy imports, because pytest reads every name in its search for fixtures."""
    return [name for name, value in globals().items() if not isinstance(value, LazyImportType)]


class TopicFactory(Protocol):
    """The type of the fixture ``pabal_topic_factory``."""

    def __call__(
        self,
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
        retention: str | timedelta | None = None,
        compact: bool | None = None,
    ) -> Topic:
        """Create a topic that is deleted after the test; by default with a unique name."""
        ...


class ClusterFactory(Protocol):
    """The type of the fixture ``pabal_cluster_factory``."""

    def __call__(
        self,
        brokers: int | None = None,
        *,
        port: Ports = None,
        racks: Iterable[str] | None = None,
        config: Mapping[str, object] | None = None,
        isolation: Isolation | None = None,
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
        like_kafka: bool | str | None = None,
    ) -> Cluster:
        """Start a cluster that is closed after the test, with the parameters of `Cluster`.

        The test's options are the defaults. Their port goes to the first cluster, unless the test
        also uses ``pabal_cluster``.
        """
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
        retention: str | timedelta | None = None,
        compact: bool | None = None,
    ) -> Topic:
        """Create a topic as `TopicFactory` does, without blocking the event loop."""
        ...


class AsyncClusterFactory(Protocol):
    """The type of the fixture ``pabal_async_cluster_factory``."""

    async def __call__(
        self,
        brokers: int | None = None,
        *,
        port: Ports = None,
        racks: Iterable[str] | None = None,
        config: Mapping[str, object] | None = None,
        isolation: Isolation | None = None,
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
        like_kafka: bool | str | None = None,
    ) -> Cluster:
        """Start a cluster as `ClusterFactory` does, without blocking the event loop."""
        ...


class LinkedClusters(NamedTuple):
    """The type of the fixture ``pabal_linked_clusters``."""

    source: Cluster
    copy: Cluster
    link: Link


_CLUSTERS = pytest.StashKey["list[Cluster]"]()
_SHELL_VARIABLES = pytest.StashKey["dict[str, str]"]()  # Those of the shell's own cluster.
_SHARING = "pabal-shared-clusters"  # The name of the plugin `SharedClusters`.
_EARLY = "pabal-early-cluster"  # The name of the plugin `EarlyCluster`.
_SEARCH = "pabal-fault-search"  # The name of the plugin `FaultSearch`.


class _PlainImports:
    """An import hook in front of pytest's, with which pabal's modules load from their bytecode.

    Pytest would compile each module of a package that has a plugin, to rewrite its assertions.
    """

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: object = None
    ) -> ModuleSpec | None:
        return PathFinder.find_spec(name, path) if name.startswith("pabal.") else None

    def remove(self) -> None:
        sys.meta_path[:] = [finder for finder in sys.meta_path if finder is not self]


class _LikeKafkaFlag(argparse.Action):
    """``--pabal-like-kafka``. Its value is optional, so argparse also hands it a following path."""

    def __call__(
        self, parser: object, namespace: argparse.Namespace, word: Any, option: object = None
    ) -> None:
        given = vars(namespace)
        if word and is_release_word(word):
            given[self.dest] = word
            return
        given[self.dest] = given.get(self.dest) or True
        if word and word != "true":
            given["paths_of_pabal_flag"] = [*given.get("paths_of_pabal_flag", ()), word]

    @staticmethod
    def close_in(args: list[str]) -> None:
        """Give the flag a value wherever no release follows it, so that it takes no path."""
        for word in args:
            flag, _, value = word.partition("=")
            if flag == "--pabal-like-kafka" and value not in ("", "true"):
                if not is_release_word(value) and not Path(value.partition("::")[0]).exists():
                    raise pytest.UsageError(f"{flag} takes a release such as 3.7, not {value!r}")
        for index, (word, following) in enumerate(zip(args, args[1:], strict=False)):
            if word == "--pabal-like-kafka" and not is_release_word(following):
                args[index] += "=true"

    @staticmethod
    def give_back_paths(namespace: argparse.Namespace) -> bool:
        """Return to pytest the paths taken before `close_in` ran; say whether there were any."""
        if paths := vars(namespace).pop("paths_of_pabal_flag", None):
            namespace.file_or_dir = [*paths, *namespace.file_or_dir]
        return bool(paths)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the ini options, and the options of the command line."""
    parser.addini(
        "pabal_config",
        "broker properties of pabal's clusters, one name=value per line",
        type="linelist",
        default=[],
    )
    parser.addini(
        "pabal_isolation",
        "where pabal's brokers run: thread (in the tests' process) or process",
        default="thread",
    )
    parser.addini(
        "pabal_env",
        "variables for the address of pabal_cluster, one NAME or NAME=TEMPLATE per line",
        type="linelist",
        default=[],
    )
    parser.addini("pabal_brokers", "number of brokers of pabal's clusters", default="1")
    parser.addini("pabal_port", "fixed port at which every test has pabal_cluster", default="")
    fresh = "remove the topics, records and groups of earlier tests from pabal_cluster"
    parser.addini("pabal_fresh", fresh, type="bool", default=False)
    group = parser.getgroup("pabal")
    group.addoption("--pabal-fresh", action="store_true", help=fresh)
    like_kafka = "give pabal's clusters Kafka's defaults, and its answers instead of shortcuts"
    like_kafka += "; optionally those of a release, such as 3.7"
    parser.addini("pabal_like_kafka", like_kafka, default=False)
    group.addoption(
        "--pabal-like-kafka",
        action=_LikeKafkaFlag,
        nargs="?",
        default=False,
        metavar="RELEASE",
        help=like_kafka,
    )
    rounds = "rounds of the tests that are marked pabal_faults; 0 runs them once, without faults"
    group.addoption("--pabal-rounds", type=int, metavar="COUNT", help=rounds)
    group.addoption(
        "--pabal-seed",
        type=int,
        metavar="NUMBER",
        help="seed of the faults in the tests that are marked pabal_faults",
    )


@pytest.hookimpl(tryfirst=True)  # In this hook, pytest-django imports the project's settings.
def pytest_load_initial_conftests(early_config: pytest.Config, args: list[str]) -> None:
    """Start the cluster of ``pabal_env`` or ``pabal_port``."""
    sys.meta_path.insert(0, finder := _PlainImports())
    early_config.add_cleanup(finder.remove)
    early_config.stash.setdefault(_SHELL_VARIABLES, cluster_variables())
    with suppress(pytest.UsageError):  # It is reported with the mistakes in other options.
        parse_like_kafka(early_config)
    _LikeKafkaFlag.close_in(args)
    _LikeKafkaFlag.give_back_paths(early_config.known_args_namespace)
    if starts_early(early_config) and not early_config.pluginmanager.has_plugin(_EARLY):
        with suppress(PabalError, ValueError):  # Such as a port in use. Each test reports it.
            early_config.pluginmanager.register(EarlyCluster(early_config), _EARLY)


def pytest_configure(config: pytest.Config) -> None:
    """Register the markers, and the plugins that keep the shared clusters and search for faults."""
    keep_standard_error()  # Pytest does not capture during this hook.
    exit_status.keep()
    if _LikeKafkaFlag.give_back_paths(config.option):
        config.args = config.option.file_or_dir
        config.args_source = config.ArgsSource.ARGS
    for name, (arguments, purpose) in MARKERS.items():
        config.addinivalue_line("markers", f"{name}({'=, '.join(arguments)}=): {purpose}")
    pytest_load_initial_conftests(config, [])  # Pytest skips it if a conftest.py loads the plugin.
    early = cast("EarlyCluster | None", config.pluginmanager.get_plugin(_EARLY))
    config.pluginmanager.register(SharedClusters(config, early), _SHARING)
    config.pluginmanager.register(ForgottenAwaits(), "pabal-forgotten-awaits")
    config.pluginmanager.register(LastChecks(), "pabal-last-checks")
    search = FaultSearch(_shared(config))
    config.pluginmanager.register(search, _SEARCH)


def pytest_plugin_registered(plugin_name: str) -> None:
    """Load psutil for pytester, which unloads an inner run's imports. psutil would then fail."""
    if plugin_name == "pytester":
        import_module("psutil")


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    """Tell a worker of pytest-xdist what came from the shell: it inherits a conftest.py's too."""
    node.workerinput["pabal_shell_variables"] = node.config.stash[_SHELL_VARIABLES]


def _shell_variables(config: pytest.Config) -> dict[str, str]:
    given: dict[str, dict[str, str]] = getattr(config, "workerinput", {})
    return given.get("pabal_shell_variables", config.stash[_SHELL_VARIABLES])


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Repeat a test for each release of Kafka that its marker lists."""
    parametrize_releases(metafunc, [*metafunc.definition.iter_markers("pabal_cluster")])


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, Result[pytest.TestReport], None]:
    """Add the state of its clusters to the report of a failed test, and the search's verdict.

    This runs after pytest's hook for xfail, and before those of reporters such as Allure.
    """
    outcome = yield
    if outcome.excinfo is not None:
        return
    report = outcome.get_result()
    try:
        if applications := applications_of(item):
            applications.add_to(report)
        if report.failed:
            if call.excinfo and call.excinfo.errisinstance(pytest.FixtureLookupError):
                _hint_at_fixture(report)
            _add_clusters(item, report)
    except (Exception, pytest.fail.Exception) as error:  # It would end the whole run.
        report.sections.append(("pabal", f"the report is incomplete: {error!r}"))
    _search(item.config).add_to(report)


def _add_clusters(item: pytest.Item, report: pytest.TestReport) -> None:
    own, shared = item.stash.get(_CLUSTERS, []), _shared(item.config).used_by(item)
    if not own and not shared:
        return
    # pytest-timeout does this after a failure, too, but only once the report is made.
    if cancel_timer := getattr(item.config.hook, "pytest_timeout_cancel_timer", None):
        cancel_timer(item=item)
    starts: dict[Cluster, Start | None] = {shared.cluster: shared.start} if shared else {}
    starts.update(dict.fromkeys(own))
    texts = [autopsy(cluster, since=start) for cluster, start in starts.items()]
    pictures = [] if _search(item.config).is_in_round else save_pictures(item, starts)
    if shared and (undone := shared.clean_up_report(item.nodeid)):
        report.sections.append(("pabal's clean-up between tests", undone))
    report.sections.append(("pabal", "\n\n".join(texts + pictures)))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, None]:
    """End a test whose application has failed."""
    applications = applications_of(item)
    with nullcontext() if applications is None else applications.supervising():
        yield


def _hint_at_fixture(report: pytest.TestReport) -> None:
    """Add the right name to pytest's error for a fixture that does not exist."""
    missing = re.search(r"fixture '(pabal\w*)' not found", report.longreprtext)
    if missing and missing[1] not in __all__:
        known = [name for name in __all__ if name.startswith("pabal_")]
        way = hint("fixtures", missing[1], known)
        report.longrepr = report.longreprtext.replace(missing[0], f"{missing[0]}{way}", 1)


def _shared(config: pytest.Config) -> SharedClusters:
    return cast("SharedClusters", config.pluginmanager.get_plugin(_SHARING))


def _search(config: pytest.Config) -> FaultSearch:
    return cast("FaultSearch", config.pluginmanager.get_plugin(_SEARCH))


def _marked(request: pytest.FixtureRequest, marker: str) -> dict[str, Any]:
    return marked(request.node, marker)


def _overridden(defaults: Mapping[str, Any], **given: Any) -> dict[str, Any]:
    """The defaults with the arguments that are not None. The two ``config`` are merged."""
    if isinstance(given["config"], Mapping):
        given["config"] = {**defaults.get("config", {}), **given["config"]}
    return {**defaults, **{name: value for name, value in given.items() if value is not None}}


def _security(request: pytest.FixtureRequest) -> Security:
    given = _marked(request, "pabal_secure_cluster")
    has_sasl = any("SASL" in str(one) for one in given.get("listeners") or ["SASL"])
    if given.get("mutual_tls") or (has_sasl and given.get("mechanism", True)):
        given.setdefault("users", ["alice", "bob"])
    return Security(**given)


def _refuse_parameter(request: pytest.FixtureRequest) -> None:
    if hasattr(request, "param"):
        pytest.fail(
            f"{request.fixturename} takes no parameter: "
            f"use pytest.param(..., marks=pytest.mark.{request.fixturename}(...))",
            pytrace=False,
        )


def _unique_name(test: str) -> str:
    """A unique topic name that contains the name of the test."""
    words = re.sub(r"[^a-zA-Z0-9._-]+", "-", test).strip("-.")[:70]
    return f"{words}-{uuid.uuid4().hex[:8]}"


@pytest.fixture(scope="session")
def pabal_cluster(request: pytest.FixtureRequest) -> Cluster:
    """A `pabal.Cluster` that all tests share; connect to its ``bootstrap_servers``.

    It starts when the first test uses it. Its brokers, clock and settings are restored before each
    test; ``--pabal-fresh`` also removes the topics, records and groups of earlier tests.
    """
    _refuse_parameter(request)
    shared = _shared(request.config)
    shared.request = request
    return shared.cluster()


@pytest.fixture
def pabal_topic_factory(
    request: pytest.FixtureRequest, pabal_cluster: Cluster
) -> Iterator[TopicFactory]:
    """A function that creates topics in ``pabal_cluster`` and deletes them after the test.

    Name the topic if the tested program expects a certain name, as in
    ``pabal_topic_factory("orders", partitions=3)``. By default the name is unique. The topic is
    empty: it replaces one that an earlier test has left, or that a running client has brought back.
    """
    names: list[str] = []

    def create(
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
        retention: str | timedelta | None = None,
        compact: bool | None = None,
    ) -> Topic:
        owner = _shared(request.config).owner_of(name) if isinstance(name, str) else None
        if owner:
            raise TopicAlreadyExistsError(
                f"topic {name} already exists, and belongs to {owner}: "
                f"use pabal_cluster.topic({name!r})"
            )
        defaults = {} if "pabal_topic" in request.fixturenames else _marked(request, "pabal_topic")
        topic = pabal_cluster.create_topic(
            _unique_name(f"{request.node.name[:60]}-{len(names)}") if name is None else name,
            replace=True,
            **_overridden(
                defaults,
                partitions=partitions,
                replication_factor=replication_factor,
                config=config,
                retention=retention,
                compact=compact,
            ),
        )
        names.append(topic.name)
        return topic

    yield create
    for name in names:
        _delete(pabal_cluster, name)


@pytest.fixture
def pabal_topic(request: pytest.FixtureRequest, pabal_topic_factory: TopicFactory) -> Topic:
    """A `pabal.Topic` for one test, with a unique name, ``pabal_topic.name``."""
    _refuse_parameter(request)
    return pabal_topic_factory(**_marked(request, "pabal_topic"))


@pytest.fixture
def pabal_registry(request: pytest.FixtureRequest, pabal_cluster: Cluster) -> Iterator[Registry]:
    """An empty `pabal.registry.Registry` for one test; connect to its ``url``.

    If ``pabal_env`` uses ``{registry_url}``, it is that registry. Its schemas then stay, because
    the serializers of the application remember their ids.
    """
    if (early := _shared(request.config).early) and early.registry:
        yield early.registry
        return
    topic = _unique_name("_schemas")
    with pabal_cluster.registry(topic=topic, client_id=OWN_CLIENT_ID) as registry:
        yield registry
        parts_of(pabal_cluster).repair()
    _delete(pabal_cluster, topic)


@pytest.fixture
def pabal_application(
    request: pytest.FixtureRequest, pabal_cluster: Cluster, pabal_topic_factory: TopicFactory
) -> Iterator[Applications]:
    """Starts a command or a function as a child process: ``pabal_application(["./billing"])``.

    The child finds the cluster in ``KAFKA_BOOTSTRAP_SERVERS``, and is stopped after the test. With
    ``@pytest.mark.pabal_faults``, it is also killed and deployed anew at exact requests.
    """
    # Depending on the topic factory ends the children before the test's topics are deleted.
    has_wider = "pabal_application_factory" in request.fixturenames
    wider = _shared(request.config).applications if has_wider else None
    has_registry = "pabal_registry" in request.fixturenames
    url = request.getfixturevalue("pabal_registry").url if has_registry else None
    shell = _shell_variables(request.config)
    applications = Applications(pabal_cluster, wider, registry_url=url, shell_variables=shell)
    if "pabal_application" not in request.node.fixturenames:
        # The hooks look there, and pytest leaves out what getfixturevalue returns.
        request.node.funcargs["pabal_application"] = applications
    yield applications
    applications.close()


@pytest.fixture(scope="session")
def pabal_application_factory(
    request: pytest.FixtureRequest, pabal_cluster: Cluster
) -> Iterator[Applications]:
    """Like ``pabal_application``, for fixtures of any scope: ``with pabal_application_factory(…)``.

    The child ends with the block, or else with the session. It starts anew for a ``fresh`` test.
    """
    shared, shell = _shared(request.config), _shell_variables(request.config)
    applications = Applications(pabal_cluster, is_of_test=False, shell_variables=shell)
    shared.applications = applications
    yield applications
    shared.applications = None
    applications.close()


@pytest.fixture
def pabal_worker(pabal_cluster: Cluster, pabal_topic_factory: TopicFactory) -> Iterator[Worker]:
    """A `pabal.connect.Worker` for one test.

    Its connectors, their offsets and the topics that they created are deleted after the test.
    """
    # Depending on the topic factory ends the connectors before the test's topics are deleted.
    worker = pabal_cluster.worker(offsets_topic=_unique_name("connect-offsets"))
    yield worker
    parts_of(pabal_cluster).repair()
    Hosting(worker).erase()


@pytest.fixture
def pabal_streams() -> type[TestDriver]:
    """Runs a program in memory: ``pabal_streams(shop, partitions=3)``.

    See `pabal.streams.TestDriver`.
    """
    return TestDriver


@pytest.fixture
def pabal_cluster_factory(request: pytest.FixtureRequest) -> Iterator[ClusterFactory]:
    """A function that starts clusters for one test and closes them after it."""
    clusters, shared = request.node.stash.setdefault(_CLUSTERS, []), _shared(request.config)
    defaults = shared.options.arguments()
    if "pabal_cluster" in request.fixturenames:
        del defaults["port"]
    elif shared.options.is_exclusive:
        shared.release_port()

    def start(
        brokers: int | None = None,
        *,
        port: Ports = None,
        racks: Iterable[str] | None = None,
        config: Mapping[str, object] | None = None,
        isolation: Isolation | None = None,
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
        like_kafka: bool | str | None = None,
    ) -> Cluster:
        is_marked = request.node.get_closest_marker("pabal_secure_cluster")
        if security is None and is_marked and "pabal_secure_cluster" not in request.fixturenames:
            security = _security(request)
        if port is None:
            port = defaults.pop("port", None)
        arguments = _overridden(
            defaults,
            brokers=brokers,
            racks=racks,
            config=config,
            isolation=isolation,
            like_kafka=within(defaults["like_kafka"], like_kafka),
        )
        arguments.update(port=port, data_dir=data_dir, security=security)
        cluster = Cluster(**arguments)
        parts_of(cluster).fault_table.file.identify_processes()
        clusters.append(cluster)
        return cluster

    yield start
    while clusters:
        clusters.pop().close()


@pytest.fixture
def pabal_linked_clusters(pabal_cluster_factory: ClusterFactory) -> LinkedClusters:
    """Two clusters for one test, and the link by which ``copy`` copies all of ``source``.

    Unpack it: ``seoul, tokyo, link = pabal_linked_clusters``.
    """
    source, copy = pabal_cluster_factory(), pabal_cluster_factory()
    return LinkedClusters(source, copy, copy.link(source, topics=".*", groups=".*"))


@pytest.fixture
def pabal_secure_cluster(
    request: pytest.FixtureRequest, pabal_cluster_factory: ClusterFactory
) -> Cluster:
    """A `pabal.Cluster` for one test, with TLS and the users alice and bob, who have no rights.

    Connect with its ``client_settings("alice")``, and give rights with its ``allow``.
    """
    _refuse_parameter(request)
    return pabal_cluster_factory(security=_security(request))


@pytest.fixture
def pabal_async_topic_factory(pabal_topic_factory: TopicFactory) -> AsyncTopicFactory:
    """Like ``pabal_topic_factory``, as a coroutine; works with any plugin that runs asyncio."""

    async def create(
        name: str | None = None,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
        retention: str | timedelta | None = None,
        compact: bool | None = None,
    ) -> Topic:
        return await asyncio.to_thread(
            pabal_topic_factory,
            name,
            partitions=partitions,
            replication_factor=replication_factor,
            config=config,
            retention=retention,
            compact=compact,
        )

    return create


@pytest.fixture
def pabal_async_cluster_factory(pabal_cluster_factory: ClusterFactory) -> AsyncClusterFactory:
    """Like ``pabal_cluster_factory``, as a coroutine; works with any plugin that runs asyncio."""

    async def start(
        brokers: int | None = None,
        *,
        port: Ports = None,
        racks: Iterable[str] | None = None,
        config: Mapping[str, object] | None = None,
        isolation: Isolation | None = None,
        data_dir: str | os.PathLike[str] | None = None,
        security: Security | None = None,
        like_kafka: bool | str | None = None,
    ) -> Cluster:
        return await asyncio.to_thread(
            pabal_cluster_factory,
            brokers,
            port=port,
            racks=racks,
            config=config,
            isolation=isolation,
            data_dir=data_dir,
            security=security,
            like_kafka=like_kafka,
        )

    return start


def _delete(cluster: Cluster, name: str) -> None:
    """Delete a topic, unless the test already deleted it."""
    parts_of(cluster).repair()
    try:
        cluster.delete_topic(name, force=True)
    except UnknownTopicOrPartitionError:
        pass
