"""Selects and orders the tests, and has the fixtures that several test folders share."""

from __future__ import annotations

import fcntl
import gc
import logging
import os
import signal
import sys
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

import pabal
from support import suites
from support.kafka import KafkaBroker, KafkaMissing, KafkaReference, QuickKafka
from support.old_kafka import OldKafka, started

# The files that use one of these fixtures run on one worker, which pays for the fixture once.
SHARED_FIXTURES = {"mypy": "mypy"}
# These start first, so that no worker is left alone with a long file at the end.
LONG_GROUPS = (
    "kafka",
    "mypy",
    "benchmarks_test",
    "browser_test",
    "docs_test",
    "fail_over_test",
    "notebooks_test",
    "site_test",
    "three_servers_test",
    "wheel_test",
)
MEMORY = "/dev/shm"
NEEDED_BYTES = 4 << 30
TESTS = Path(__file__).parent

# A broker survives the mistakes of its coordinators, but no test may pass in spite of one.
os.environ["PABAL_ABORT_ON_MISTAKE"] = "1"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--suite",
        choices=("short", "long", "all"),
        help="which of pabal's tests to run (default: short, or all if files or folders are named)",
    )


def suite_of(config: pytest.Config) -> str:
    named = (config.invocation_params.dir / argument for argument in config.args)
    is_whole_tree = any(TESTS.resolve().is_relative_to(path.resolve()) for path in named)
    return config.getoption("suite", None) or ("short" if is_whole_tree else "all")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Keeps the short suite from importing the other files, whose libraries may be missing."""
    if suite_of(config) == "short" and TESTS in collection_path.parents:
        return not suites.may_have_short_tests(str(collection_path.relative_to(TESTS))) or None
    return None


def keep_suite(config: pytest.Config, items: list[pytest.Item]) -> None:
    if (suite := suite_of(config)) == "all":
        return
    kept, others = [], []
    for item in items:
        is_short = suites.is_short(
            f"{os.path.relpath(item.path, TESTS)}::{item.name}",
            (marker.name for marker in item.iter_markers()),
            getattr(item, "fixturenames", ()),
        )
        (kept if is_short == (suite == "short") else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = kept


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_sessionfinish(session: pytest.Session) -> Generator[None, None, None]:
    """Says what the short suite has left out, below pytest's summary."""
    yield
    terminal = session.config.pluginmanager.get_plugin("terminalreporter")
    if terminal and suite_of(session.config) == "short":
        terminal.write_line(suites.LONG_SUITE_ADDS)


def pytest_configure(config: pytest.Config) -> None:
    if suite_of(config) == "short" and (missing := suites.missing_libraries()):
        raise pytest.UsageError(
            f"pabal's tests need {', '.join(missing)}.\n"
            "Run `make test`, or install them with `pip install '.[test-short]'`."
        )
    keep_clusters_in_memory()
    # Under nohup and in background jobs, the tests' programs would inherit that these are ignored.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


def keep_clusters_in_memory() -> None:
    """Keeps temporary clusters in memory, which halves the cost of a short-lived one.

    ``tmp_path`` stays on the disk, for the tests of stored data. Set ``TMPDIR`` to place both.
    """
    import psutil  # After the check for missing libraries.

    if "TMPDIR" in os.environ or not os.access(MEMORY, os.W_OK):
        return
    memory = os.statvfs(MEMORY)
    free_bytes = min(memory.f_bavail * memory.f_frsize, psutil.virtual_memory().available)
    if free_bytes >= NEEDED_BYTES and not memory.f_flag & os.ST_NOEXEC:
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", tempfile.gettempdir())
        os.environ["TMPDIR"] = tempfile.tempdir = MEMORY


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> Generator[None, None, None]:
    """Groups the suite's tests by file for ``-n 3 --dist loadgroup --no-loadscope-reorder``."""
    keep_suite(config, items)
    if not hasattr(config, "workerinput"):
        return (yield)
    groups = {item.path: item.nodeid.partition("::")[0] for item in items}
    for item in items:
        for name in SHARED_FIXTURES.keys() & getattr(item, "fixturenames", ()):
            groups[item.path] = SHARED_FIXTURES[name]

    def group(item: pytest.Item) -> str:
        """The tests with Apache Kafka leave their files, so that only one worker starts Java."""
        uses_kafka = "kafka" in getattr(item, "fixturenames", ())
        return "kafka" if uses_kafka or item.get_closest_marker("reference") else groups[item.path]

    for item in items:
        item.add_marker(pytest.mark.xdist_group(group(item)))
    yield
    items.sort(key=lambda item: not group(item).removesuffix(".py").endswith(LONG_GROUPS))


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keeps the garbage collector away from the imported modules, which live until the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Lets one worker rewrite the assertions of a file, so that the others find its bytecode."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open("rb") as source:
        fcntl.flock(source, fcntl.LOCK_EX)
        return (yield)


@pytest.fixture(scope="module", autouse=True)
def frozen_heap() -> None:
    """Keeps the garbage collector away from what earlier files have left, such as their caches."""
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True)
def restored_log_levels() -> Iterator[None]:
    """Commands that a test runs in this process change the levels of pabal's loggers."""
    levels = {one: one.level for one in map(logging.getLogger, ("pabal", "pabal.client"))}
    yield
    for logger, level in levels.items():
        logger.setLevel(level)


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    """One broker for the tests of a file; a file or folder may have its own fixture instead."""
    with pabal.Cluster(config={"num.partitions": 3}) as running:
        yield running


@pytest.fixture(params=["pabal", pytest.param("kafka", marks=pytest.mark.reference)])
def servers(request: pytest.FixtureRequest, cluster: pabal.Cluster) -> str:
    """The address of pabal's broker, then that of Apache Kafka's."""
    if request.param == "pabal":
        return cluster.bootstrap_servers
    return str(request.getfixturevalue("kafka_broker").bootstrap_servers)


@pytest.fixture(scope="session")
def kafka() -> Iterator[KafkaReference]:
    """A local Apache Kafka as the reference. Tests that use it are skipped if there is none."""
    try:
        reference = QuickKafka()
    except KafkaMissing as missing:
        pytest.skip(f"NOT COMPARED WITH APACHE KAFKA: {missing}")
    with reference.tools_in_one_jvm(), reference.nodes_in_one_jvm():
        yield reference


@pytest.fixture(scope="session")
def kafka_broker(kafka: KafkaReference) -> Iterator[KafkaBroker]:
    """A running Apache Kafka broker, shared by the whole session."""
    # Kafka would let each new group wait for three seconds, and write twice a second when idle.
    config = {"group.initial.rebalance.delay.ms": "0", "metadata.max.idle.interval.ms": "0"}
    with kafka.broker(config) as broker:
        yield broker


@pytest.fixture(scope="session")
def old_kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OldKafka]:
    """A running broker of the oldest Apache Kafka that pabal's clients support."""
    try:
        with started(tmp_path_factory.mktemp("old-kafka")) as broker:
            yield broker
    except KafkaMissing as missing:
        pytest.skip(f"NOT TESTED WITH AN OLD APACHE KAFKA: {missing}")


@pytest.fixture(scope="session")
def mypy(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """The command of strict mypy, with one cache, so that the package is analyzed only once."""
    cache = f"--cache-dir={tmp_path_factory.mktemp('mypy')}"
    config = f"--config-file={Path(__file__).parent / 'support' / 'mypy.ini'}"
    return [sys.executable, "-m", "mypy", "--strict", config, cache]
