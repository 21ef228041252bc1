"""The clusters that tests share: which one a test gets, and when it is restored."""

import errno
import fcntl
import math
import os
import socket
import warnings
from collections.abc import Generator, Iterable
from contextlib import nullcontext, suppress

import pytest
lazy from pluggy import Result

from pabal._base.real_time import is_true_by, monotonic
from pabal._testing import pytest_internals
from pabal._testing.options import Options, check_markers, default_options, options_of
from pabal._testing.releases import is_one_of_several
lazy from pabal._testing.applications import Applications
lazy from pabal._testing.baseline import Baseline
lazy from pabal._testing.early_cluster import EarlyCluster
lazy from pabal.cluster import Cluster
lazy from pabal.errors import PabalError

__all__ = ["SharedClusters", "add_fixture", "warn_only"]


class SharedClusters:
    """A plugin that keeps one cluster for each set of options.

    Pytest caches ``pabal_cluster`` for the session. Before a test with other options, the fixture
    is ended, and with it all fixtures that depend on it. Parametrizing it would have the same
    effect, but reaches neither unittest's classes nor `request.getfixturevalue`.
    """

    def __init__(self, config: pytest.Config, early: EarlyCluster | None = None) -> None:
        self.early = early
        self.applications: Applications | None = None  # Those of wider fixtures.
        self._config = config
        self._defaults = default_options(config)
        self.options = self._defaults  # Of the current test.
        self._baselines: dict[Options, Baseline] = {early.options: early.baseline} if early else {}
        self._in_use: Options | None = None  # Of the cached pabal_cluster.
        self.request: pytest.FixtureRequest | None = None  # The request that set it up.
        self._dependents: set[str] = set()  # The names of wider fixtures that use the cluster.
        # Those of them that have to end before the options change.
        self._holders: list[tuple[object, pytest.FixtureRequest]] = []
        # Fixtures that run consumers, and know the address without pabal_cluster.
        self._consuming: list[tuple[object, pytest.FixtureRequest]] = []
        self._saves_records = self._defaults.fresh
        self._positions: dict[pytest.Item, int] = {}  # Of all collected tests.
        self._last_positions: dict[Options, int] = {}  # Of the last test with a marker's options.
        # Clusters that a left thread uses. They keep their ports, so that it reaches no other one.
        self.retired: list[Baseline] = []
        self._retiring: Options | None = None  # Of the cluster that the next run must not get.
        self._turn: int | None = None  # A locked descriptor, while this worker has the fixed port.
        self._unrestored = ""  # Why the cluster could not be restored for the next forked test.

    def cluster(self) -> Cluster:
        """The cluster with the options of the current test. It is started if necessary."""
        if self.early:
            self.early.check(self.options.of_cluster)
        options = self._in_use = self.options.of_cluster
        if options not in self._baselines:
            if options.is_exclusive:
                self._close_exclusive()
            cluster = Cluster(**options.arguments())
            self._baselines[options] = Baseline(cluster, saves_records=self._saves_records)
        return self._baselines[options].cluster

    @property
    def _has_known_address(self) -> bool:
        """Whether any test or fixture can reach the cluster, without asking for it."""
        return bool(self.early or self.options.port)

    def _own_baseline(self, options: Options) -> Baseline | None:
        """The baseline with these options, unless a forked test has only inherited it."""
        baseline = self._baselines.get(options)
        return None if baseline is None or baseline.is_inherited else baseline

    def used_by(self, item: pytest.Item) -> Baseline | None:
        """The baseline of the current test's cluster, if it has one."""
        baseline = self._own_baseline(self.options.of_cluster)
        if baseline is None or self._has_known_address:
            return baseline
        return baseline if self.is_used_by(pytest_internals.fixture_names(item)) else None

    def owner_of(self, topic: str) -> str | None:
        """Name the owner of a topic of the current cluster; see `Baseline.owner_of`."""
        baseline = self._baselines.get(self.options.of_cluster)
        return None if baseline is None else baseline.owner_of(topic)

    def is_used_by(self, fixtures: Iterable[str]) -> bool:
        """Whether one of these fixtures is ``pabal_cluster``, or is known to use it."""
        return not self._dependents.isdisjoint(fixtures)

    def release_port(self) -> None:
        """Close the shared cluster that has a fixed port, so that another one can have it."""
        if self._in_use is not None and self._in_use.is_exclusive:
            self._end_fixtures()
        self._close_exclusive()

    def _close_exclusive(self) -> None:
        for options in [one for one in self._baselines if one.is_exclusive]:
            self._baselines.pop(options).cluster.close()

    def renew_fixtures(self) -> None:
        """End the wider fixtures that use the cluster. The next test sets them up again."""
        self._holders += self._consuming
        self._consuming = []
        self._end_fixtures()

    def leave_to_thread(self, item: pytest.Item) -> bool:
        """Let the next run have a new cluster, because a thread of this test goes on using its own.

        Returns False if the test has no shared cluster, or if its address is fixed.
        """
        options = self.options.of_cluster
        is_used = options in self._baselines and pytest_internals.may_use_cluster(item)
        if is_used and not self.early and not options.is_exclusive:
            self._retiring = options
        return self._retiring is not None

    def take_back(self) -> None:
        """Undo `leave_to_thread` after a run, and close the cluster of that run."""
        options = self.options.of_cluster
        if self._retiring is not None:  # The run has failed before it could get a cluster.
            self._retiring = None
            return
        try:
            self._close(options)
        finally:
            self._baselines[options] = self.retired.pop()

    def _close(self, options: Options) -> None:
        """Close a cluster, after the fixtures that use it."""
        try:
            if options == self._in_use:
                self._end_fixtures()
        finally:
            if baseline := self._baselines.pop(options, None):
                baseline.cluster.close()

    def _end_fixtures(self) -> None:
        if self._in_use in self._baselines:
            self._baselines[self._in_use].expect_repeats()
        self._in_use = None
        while self._holders:
            end_fixture = pytest_internals.fixture_ender()
            end_fixture(*self._holders.pop())

    def _is_exclusive(self, item: pytest.Item | None) -> bool:
        if not isinstance(item, pytest.Item):
            return False
        with suppress(pytest.UsageError):  # The test's setup reports it.
            options = options_of(item, self._defaults)
            if options.is_exclusive:
                return bool(options.port) or pytest_internals.may_use_cluster(item)
        return False

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        """Find out whether any test will need the records of fixtures back, and which clusters."""
        self._positions = {item: position for position, item in enumerate(session.items)}
        for item, position in self._positions.items():
            if item.get_closest_marker("pabal_cluster"):
                with suppress(pytest.UsageError, TypeError):  # The test's setup reports it.
                    self._last_positions[options_of(item, self._defaults).of_cluster] = position
        markers = (
            marker for item in session.items for marker in item.iter_markers("pabal_cluster")
        )
        self._saves_records |= any(marker.kwargs.get("fresh") for marker in markers)
        self._saves_records |= any(one.get_closest_marker("pabal_faults") for one in session.items)

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)  # Outside of the test's time limit.
    def pytest_runtest_protocol(
        self, item: pytest.Item, nextitem: pytest.Item | None
    ) -> Generator[None, object]:
        """Let the workers of pytest-xdist take turns with a fixed port, and prepare for a fork."""
        if self._turn is None and hasattr(self._config, "workerinput") and self._is_exclusive(item):
            self._turn = os.open(self._config.rootpath, os.O_RDONLY)
            fcntl.flock(self._turn, fcntl.LOCK_EX)
        if self._baselines and _is_forked(item):
            try:
                self.pytest_runtest_setup(item)  # The child cannot restore this process's clusters.
            except (Exception, pytest.fail.Exception) as error:  # It would end the whole run.
                self._unrestored = f"pabal_cluster could not be restored for this test: {error}"
        yield
        self._unrestored = ""
        if self._turn is not None and not self._is_exclusive(nextitem):
            self._close_exclusive()
            fcntl.flock(self._turn, fcntl.LOCK_UN)  # A forked child may have the descriptor, too.
            os.close(self._turn)
            self._turn = None

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_call(self) -> Generator[None, object]:
        """End the faults that the body of a test has set, before its fixtures close clients."""
        baseline = self._own_baseline(self.options.of_cluster)
        earlier = [] if baseline is None else baseline.parts.fault_table.active()
        yield
        if (baseline := self._own_baseline(self.options.of_cluster)) is not None:
            baseline.parts.end_faults(keep=earlier)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_teardown(self, nextitem: pytest.Item | None) -> None:
        """End the fixtures on the fixed port before another worker takes it."""
        if self._turn is not None and not self._is_exclusive(nextitem):
            self.release_port()

    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        """Select the test's cluster, and undo what earlier tests did to it."""
        if self._unrestored:
            pytest.fail(self._unrestored, pytrace=False)
        earlier = self.options.of_cluster
        try:
            check_markers(item)
            self.options = options_of(item, self._defaults)
            if self.options.of_cluster != self._defaults.of_cluster:
                # Raises now if pytest cannot end fixtures early. Otherwise the next test would fail
                # instead.
                pytest_internals.fixture_ender()
        except pytest.UsageError as error:
            raise pytest.fail.Exception(str(error), pytrace=False) from None
        if "pabal_application_factory" in getattr(item, "fixturenames", ()):
            add_fixture(item, "pabal_application")  # It looks after those of wider fixtures, too.
        self._release_clusters(item)
        if self._has_known_address or (self._dependents and pytest_internals.may_use_cluster(item)):
            self._restore(item)
        if is_one_of_several(item) and earlier.like_kafka != self.options.like_kafka:
            self._warn_of_clients(earlier)
        if self.options.port:
            self._take_port(self.options.port)

    def _take_port(self, port: int | tuple[int, ...]) -> None:
        """Start the cluster before any fixture, or fail the test: it could reach a stranger."""
        ports = port if isinstance(port, tuple) else (port,)
        try:
            self.cluster()
        except PabalError as error:
            message = f"pabal_port {', '.join(map(str, ports))}: {error}"
            raise pytest.fail.Exception(message, pytrace=False) from None
        # The brokers listen on 127.0.0.1, but a client of localhost may try ::1 first.
        if "listeners" not in dict(self.options.config):
            for taken in filter(_is_taken_on_ipv6, ports):
                pytest.fail(f"pabal_port {taken}: another program listens on ::1", pytrace=False)

    def _warn_of_clients(self, earlier: Options) -> None:
        """Warn if an application may go on using the cluster of the previous release."""
        baseline = self._own_baseline(earlier)
        # A broker needs a moment to notice that a client has closed.
        if baseline and not is_true_by(monotonic() + 1, lambda: not baseline.has_clients()):
            warn_only(
                "a client is still connected to the cluster with "
                f"like_kafka={earlier.like_kafka!r}. If the application has cached it, this test "
                f"does not try the application with like_kafka={self.options.like_kafka!r}: close "
                "the client after each test, or run pytest once for each release"
            )

    def _release_clusters(self, item: pytest.Item) -> None:
        """Give up the cluster that a thread has kept, and close those that no test needs."""
        if (retiring := self._retiring) is not None:
            try:
                self._end_fixtures()
            finally:
                self._retiring = None
                self.retired.append(self._baselines.pop(retiring))
        for options in list(filter(self._own_baseline, self._baselines)):
            if not self._is_needed(options, item):
                self._close_unless_connected(options)

    def _close_unless_connected(self, options: Options) -> None:
        """Close a cluster, or keep it until the end for a client that has outlived its tests."""
        if options == self._in_use:
            self._end_fixtures()
        if self._baselines[options].has_clients():
            del self._last_positions[options]
        else:
            self._close(options)

    def _is_needed(self, options: Options, item: pytest.Item) -> bool:
        """Whether this test or a later one may use the cluster with these options.

        Any test or hook may know the address of the default cluster, or a fixed port. If a plugin
        goes back to an earlier test, that test starts its cluster again.
        """
        if options in (self.options.of_cluster, self._defaults.of_cluster) or options.port:
            return True
        return self._last_positions.get(options, math.inf) > self._positions.get(item, -1)

    def _restore(self, item: pytest.Item) -> None:
        options = self.options.of_cluster
        if options in self._baselines and self._baselines[options].is_inherited:
            return
        if self._in_use != options or options not in self._baselines or options.restore:
            self._end_fixtures()
        # Only a new cluster has the offsets of a backup again.
        for used in [each for each in self._baselines if each.restore]:
            self._baselines.pop(used).cluster.close()
        baseline = self._baselines.get(options)
        if baseline is None:
            return
        if not baseline.cluster.is_closed:
            # With `fresh`, a service would remember records and offsets that no longer exist.
            wider = self.applications
            stopped = wider.suspend() if wider and self.options.fresh else []
            running = [each.pid for each in wider.started if each.is_running] if wider else []
            baseline.restore(item.nodeid, running, fresh=self.options.fresh)
            if baseline.failure:
                self._replace(options, baseline.failure)
            elif stopped or item.get_closest_marker("pabal_faults"):
                for supervisor in stopped:
                    supervisor.start()
                baseline.await_members()
        elif "pabal_cluster" in getattr(item, "fixturenames", ()):
            raise RuntimeError(
                "an earlier test closed pabal_cluster, which all tests share; "
                "a test that closes its cluster must use pabal_cluster_factory"
            )

    def _replace(self, options: Options, reason: str) -> None:
        """Give up a cluster. The next test starts another one, and sets its fixtures up again."""
        try:
            self._end_fixtures()
        finally:
            self._baselines.pop(options).cluster.close()
        if self.early and options == self.early.options:
            self._baselines[options] = self.early.start()
        warn_only(
            "pabal_cluster was replaced, because what an earlier test did to it cannot be "
            f"undone: {reason}"
        )

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(
        self, fixturedef: object, request: pytest.FixtureRequest
    ) -> Generator[None, Result[object]]:
        """Note what a fixture that outlives the test does to the cluster."""
        # Outside a class, a class fixture ends with its test. pytest-django gives each test one.
        if isinstance(request.node, pytest.Item):
            yield
            return
        options = self.options.of_cluster
        before, dependents = None, len(self._dependents)
        is_in_use = self._dependents or self._baselines
        watch = pytest_internals.dependencies_of(fixturedef, request) if is_in_use else None
        with watch or nullcontext([]) as names:
            may_use = self.is_used_by(request.fixturenames) or "request" in names
            if (baseline := self._own_baseline(options)) and (self._has_known_address or may_use):
                before = baseline.begin(fixturedef)
            outcome = yield
        # The fixture is recognized by its request and not by its name, because a project may define
        # a pabal_cluster of its own.
        is_shared = request is self.request
        if is_shared or self.is_used_by(names) or len(self._dependents) > dependents:
            self._dependents.add(str(request.fixturename))
            self._holders.append((fixturedef, request))
        baseline = self._own_baseline(options)
        if baseline and (self._has_known_address or self.is_used_by(request.fixturenames)):
            baseline.keep(fixturedef, before)
            if self.options.port and baseline.is_changed_by(fixturedef):
                self._holders.append((fixturedef, request))  # Another cluster may get the port.
            elif self.early and baseline.has_members(fixturedef):
                self._consuming.append((fixturedef, request))
            if outcome.excinfo is None:  # Otherwise the report is about this fixture.
                baseline.begin_test()

    def pytest_fixture_post_finalizer(self, fixturedef: object) -> None:
        """Take an ended fixture's changes out of the baseline, so that they count as a test's."""
        for baseline in self._baselines.values():
            baseline.drop(fixturedef)

    def pytest_unconfigure(self) -> None:
        """Close the clusters."""
        while self._baselines:
            self._baselines.popitem()[1].cluster.close()
        while self.retired:
            self.retired.pop().cluster.close()


def _is_taken_on_ipv6(port: int) -> bool:
    try:
        socket.create_server(("::1", port), family=socket.AF_INET6).close()
    except OSError as error:
        return error.errno == errno.EADDRINUSE
    return False


def _is_forked(item: pytest.Item) -> bool:
    """Whether pytest-forked runs a test in a child process."""
    option = item.config.getoption("forked", None)  # None without that plugin.
    return option is not None and bool(option or item.get_closest_marker("forked"))


def warn_only(message: str) -> None:
    """Warn in a way that no filter turns into an error, which would fail an innocent test."""
    with warnings.catch_warnings():
        warnings.simplefilter("always")
        warnings.warn(message, RuntimeWarning, stacklevel=2)


def add_fixture(item: pytest.Item, name: str) -> None:
    """Let a test set one more fixture up, after its own."""
    if name not in (names := getattr(item, "fixturenames", [])):
        vars(item)["fixturenames"] = [*names, name]  # Parametrized tests share their list.
