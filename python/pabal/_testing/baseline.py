"""The state in which each test finds a shared cluster, and how that state is restored.

The baseline is the new cluster plus the changes of the wider fixtures that are still set up. It is
restored with Kafka's own operations instead of by replacing the cluster, so that its address, the
fixtures' topics and the clients that outlive a test stay valid.
"""

import os
from collections.abc import Collection, Hashable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from pabal import errors
from pabal._base.authors import Ends
from pabal._base.plurals import counted
from pabal._base.real_time import is_true_by, monotonic
from pabal._client import requests as _requests
from pabal._testing.contents import read_contents, remove_leftovers, restore_groups, restore_topics
from pabal._testing.journal import Journal, listed
from pabal._testing.log_ends import LogEnds
from pabal._testing.membership import restore_membership, voters_of
from pabal._testing.metadata_log import Changes, MetadataLog
from pabal._testing.programs import Programs
from pabal._testing.settings import describe_undoing, queue_defaults, read_settings, set_back
from pabal._testing.state import Key, State, differences, of_kind
from pabal._testing.topics import SavedTopic
from pabal._testing.transactions import Transactions
from pabal.admin._admin import Admin, client_of
from pabal.cluster import Broker
from pabal.cluster._autopsy import Start, used_topics
from pabal.cluster._cluster import Cluster, parts_of
from pabal.cluster._faults.release import release_the_dead
from pabal.cluster._faults.requests import read_requests

__all__ = ["Baseline"]

_INTERNAL = ("__consumer_offsets", "__share_group_state", "__transaction_state")
_TIMEOUT = 10.0
_NAMED = ("group", "client-metrics")  # Resources whose settings are read only if they matter.
_SETTINGS = (*_NAMED, "broker", "topic", "quota", "user", "feature", "acl")
_CLOCK, _BROKERS, _VOTERS = Key("clock"), Key("brokers"), Key("voters")


class Baseline:
    """A shared cluster, and what its fixtures did to it.

    With ``saves_records``, the records of the fixtures' topics are kept in memory from the start,
    and otherwise from the first move of the clock.

    Attributes
    ----------
    failure : str
        Why the baseline cannot be restored, for example because an ACL forbids it; usually empty.
    start : Start
        Where the report of the current test begins.
    """

    def __init__(self, cluster: Cluster, *, saves_records: bool) -> None:
        self.cluster = cluster
        self.parts = parts_of(cluster)
        self.parts.fault_table.file.identify_processes()
        self.failure = ""
        self._pid = os.getpid()
        self._journal = Journal()
        self._programs = Programs()
        self._transactions = Transactions(self.parts, self._programs, self._journal)
        self._log = MetadataLog(self.parts)
        self._queues: set[str] = set()  # The groups that keep a queue's defaults.
        self._idle_groups: set[str] = set()  # Their members poll only within a test.
        self._saves_records = saves_records
        self._new: State = {}
        self._changes: dict[Hashable, State] = {}  # By fixture, in the order of their set-up.
        # The state before each fixture that left a broker down. Its changes are read after the
        # repair.
        self._unread: dict[Hashable, State] = {}
        self._repeated: dict[Hashable, list[str]] = {}  # The topics of fixtures that ended early.
        self._log_ends = LogEnds(self.parts)
        self._ends: dict[Hashable, Ends] = {}  # Before each fixture that is being set up.
        with self._noting_failure():
            self._new = self._read(None)
        self.parts.call_before_advance(self._save_records)
        self.begin_test()

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a fork of the one that owns the cluster."""
        return self._pid != os.getpid()

    def has_clients(self) -> bool:
        """Return whether an application is connected, or may be if a broker does not answer."""
        if self.parts.is_closed:
            return False
        with suppress(TimeoutError):
            return self.parts.fault_table.carry_out("count_clients", "", {}, _TIMEOUT) > 0
        return True

    def begin_test(self) -> None:
        """Leave out of the test's requests and report what has happened so far."""
        self.parts.created_topics.clear()
        self.cluster.clear_requests()
        self.start = Start.now(self.cluster)

    def begin(self, fixture: Hashable) -> State:
        """Return the state before a fixture is set up, for `keep`."""
        self._programs.begin(fixture)
        if self._is_whole() and not self.failure:
            with self._noting_failure():
                for name in self._repeated.pop(fixture, ()):
                    with suppress(errors.UnknownTopicOrPartitionError):
                        self.cluster.delete_topic(name, force=True)
                self._ends[fixture] = self._log_ends.read()
                return self._read(None)
        return self._expected()

    def keep(self, fixture: Hashable, before: State | None) -> None:
        """Add what a fixture has changed since `begin`, or since the start, to the baseline."""
        self._programs.keep(fixture)
        self._keep_changes(fixture, self._expected() if before is None else before)

    def _keep_changes(self, fixture: Hashable, known: State) -> None:
        if not self._is_whole():
            self._unread[fixture] = known
        elif not self.failure:
            with self._noting_failure():
                self._changes[fixture] = differences(known, self._read(known))
                self._changes[fixture] |= {Key("created", name): True for name in self._created()}
                authors = self.parts.authors
                before = self._ends.pop(fixture, authors.test_starts)
                authors.add_fixture(fixture, before, self._log_ends.read())
            if self._saves_records:
                self._save_records()

    def drop(self, fixture: Hashable) -> None:
        """Take the changes of a fixture that has ended out of the baseline."""
        changes = self._changes.pop(fixture, {})
        self._log.changes.resources.update(key[:2] for key in changes if key.kind in _SETTINGS)
        self._unread.pop(fixture, None)
        self._programs.drop(fixture)
        self._ends.pop(fixture, None)
        self.parts.authors.drop_fixture(fixture)

    def expect_repeats(self) -> None:
        """Note that the fixtures end early. Their topics are deleted before their next set-up."""
        for fixture, changes in self._changes.items():
            self._repeated[fixture] = list(of_kind(changes, "topic name"))

    def restore(self, test: str, applications: Collection[int], *, fresh: bool) -> None:
        """Undo what earlier tests did; with ``fresh`` also their topics, records and groups.

        ``test`` is the next one, and ``applications`` are the processes of wider fixtures.
        """
        self._journal.begin(test)
        if not self.failure:
            with self._noting_failure():
                was_moved = self._repair()
                self._restore(applications, fresh=fresh)
                if fresh or was_moved:
                    self._restore_contents(fresh=fresh)
                # The records of an open transaction belong to the test in which they appear.
                self.parts.authors.begin_test(self._log_ends.read(committed=True))
        self.parts.fault_table.start_anew()
        self.begin_test()

    def clean_up_report(self, test: str) -> str:
        """What the clean-ups have undone so far, for the report of a failed test."""
        file = self.parts.fault_table.file
        topics = used_topics(self.cluster, read_requests(file, file.log_start())[0], self.start)
        return "\n".join(self._journal.lines(test, sorted(set(topics) - self._created())))

    def await_members(self) -> None:
        """Wait until the groups of fixtures listen again, after `restore` has made them rejoin."""
        for name in of_kind(self._expected(), "members").keys() - self._idle_groups:
            try:
                self.cluster.group(name).wait_until_listening()
            except TimeoutError:
                self._idle_groups.add(name)
        self.begin_test()

    def is_changed_by(self, fixture: Hashable) -> bool:
        """Whether a fixture has left anything in the cluster."""
        return bool(self._changes.get(fixture))

    def has_members(self, fixture: Hashable) -> bool:
        """Whether a fixture has left consumers in a group."""
        return bool(of_kind(self._changes.get(fixture, {}), "members"))

    def owner_of(self, name: str) -> str | None:
        """Name a topic's owner; None if it is missing, a leftover, or empty and from a client."""
        if (topic := SavedTopic.read(self.cluster, name)) is None:
            return None
        expected = self._expected()
        saved = expected.get(Key("records", name))
        if Key("created", name) in expected or (saved and any(end for _, end in saved.offsets)):
            return "a wider fixture"
        is_used = any(end for _, end in topic.offsets) or name in self._created()
        return "this test" if is_used and name in self._log.read().created else None

    def _created(self) -> set[str]:
        """The topics that the current fixture or test has asked for, unlike those of Metadata."""
        file = self.parts.fault_table.file
        requests, _ = read_requests(file, file.log_start())
        asked = (sent.topics for sent in requests if sent.name == "CreateTopics" and not sent.error)
        return self.parts.created_topics.union(*asked)

    def _repair(self) -> bool:
        """Bring back brokers, network and clock; returns whether the clock had been moved."""
        self.parts.timeline = None  # Keeps an earlier test's timeline out of the report.
        was_whole = self._is_whole()
        for fault in self.parts.fault_table.active():
            self._journal.add(f"ended the fault {fault}")
        for broker in self.cluster.brokers:
            if broker.is_paused or not broker.is_running:
                verb = "resumed" if broker.is_paused else "started"
                self._journal.add_routine(f"{verb} broker {broker.id}")
        self.parts.repair()
        while self._unread:
            self._keep_changes(*self._unread.popitem())
        advanced: float = self._expected()[_CLOCK]
        was_moved = self.parts.clock_advance != advanced
        if was_moved:
            self.parts.set_clock_back(advanced)
            self._journal.add_routine("set the clock back, which restarted the brokers")
        if was_moved or not was_whole:
            with suppress(TimeoutError):  # A damaged topic need not concern the next test.
                self.cluster.wait_until_in_sync(timeout=_TIMEOUT)
        return was_moved

    def _restore(self, applications: Collection[int], *, fresh: bool) -> None:
        """Undo the changes to services, settings, transactions and the set of brokers."""
        expected, journal = self._expected(), self._journal
        changes, self._log.changes = self._log.read(), Changes()
        self._note_kept(changes, expected)
        if fresh:
            services = len(self.parts.services)
            self.parts.close_services(keep=of_kind(expected, "service"))
            if len(self.parts.services) < services:
                journal.add_routine("closed the registries, workers and consoles of tests")
        changed = changes.resources | {("topic", name) for name in changes.created}
        if any(kind != "topic" or Key("topic name", name) in expected for kind, name in changed):
            for step in describe_undoing(self._restore_settings(changed)):
                journal.add(step)
        if names := {fact.name for fact in release_the_dead(self.parts)}:
            journal.add_routine(f"removed what ended processes held of {listed(names)}")
        self._transactions.abort_abandoned(of_kind(expected, "transaction"), applications)
        if restore_membership(self.cluster, expected[_BROKERS], expected[_VOTERS]):
            journal.add("reset the cluster's brokers and controllers")

    def _restore_contents(self, *, fresh: bool) -> None:
        """Give the fixtures their records and offsets back; with ``fresh``, remove all others."""
        cluster, expected, journal = self.cluster, self._expected(), self._journal
        if fresh:
            journal.kept.clear()
            for kind, names in remove_leftovers(cluster, expected).items():
                if names:
                    journal.add_routine(f"deleted {counted(len(names), kind)}: {listed(names)}")
        recreated = restore_topics(cluster, expected, self._changes.values(), fresh=fresh)
        if recreated:
            journal.add_routine(f"restored the records of {listed(recreated)}")
            self._note_recreated(recreated)
        # A queue's defaults were kept while its group existed.
        ended = self._queues.difference(cluster.groups()) if self._queues else set()
        if recreated or ended:
            self._restore_settings({("group", name) for name in ended})
            self._queues -= ended
        if groups := restore_groups(cluster, expected, recreated, fresh=fresh):
            journal.add_routine(f"restored the committed offsets of {listed(groups)}")

    def _note_recreated(self, names: Collection[str]) -> None:
        """Give the records of topics that have a new id to the fixtures that had them before."""
        for fixture, changes in self._changes.items():
            for saved in of_kind(changes, "records").values():
                if saved.name in names:
                    ends = {(saved.id, index): end for index, (_, end) in enumerate(saved.offsets)}
                    self.parts.authors.add_fixture(fixture, {}, ends)

    def _note_kept(self, changes: Changes, expected: State) -> None:
        """Note the changes that stay: a left topic keeps its settings, and partitions cannot go."""
        kept = self._journal.kept
        for name in changes.deleted:
            kept.pop(name, None)
        for kind, name in changes.resources:
            if (
                kind == "topic"
                and name not in _INTERNAL
                and Key("topic name", name) not in expected
            ):
                kept[name] = f"topic {name} has the settings that an earlier test gave it"
        for name, count in changes.partitions.items():
            if (saved := expected.get(Key("records", name))) and count > len(saved.offsets):
                kept[name] = f"topic {name} has the partitions that an earlier test added"

    def _restore_settings(self, changed: Collection[tuple[str, str]]) -> State:
        """Return the settings that were undone, once every broker has those of the baseline."""
        undone: State = {}
        for broker in self.cluster.brokers:
            with self._admin_of(broker) as admin:
                attempt = partial(self._set_back, admin, broker, changed, undone)
                if not is_true_by(monotonic() + _TIMEOUT, attempt):
                    raise TimeoutError(f"broker {broker.id} did not take its old settings back")
        return undone

    def _set_back(
        self, admin: Admin, broker: Broker, changed: Iterable[tuple[str, str]], undone: State
    ) -> bool:
        """Undo the changes that a broker knows of; returns whether there were none."""
        expected = self._expected()
        names = of_kind(expected, "topic name")
        topics = _requests.topics.describe_each(client_of(admin), names).found
        subjects = {"topic": topics.keys(), "broker": {"", str(broker.id)}}
        wanted = {
            key: value
            for key, value in expected.items()
            if key.kind in _SETTINGS and key.subject in subjects.get(key.kind, [key.subject])
        }
        found = read_settings(admin, broker.id, _resources(topics, changed, expected))
        of_tests = {key: value for key, value in found.items() if key not in wanted}
        defaults = queue_defaults(admin, of_tests)
        self._queues.update(key.subject for key in defaults)
        changes = differences(found, defaults | wanted)
        set_back(admin, changes)
        undone.update(changes)
        return not changes

    def _save_records(self) -> None:
        topics = [
            saved
            for changes in self._changes.values()
            for saved in of_kind(changes, "records").values()
        ]
        if self._is_whole() and not self.failure:
            with self._noting_failure():
                for saved in topics:
                    saved.save_records(self.cluster)

    def _expected(self) -> State:
        merged = dict(self._new)
        for changes in self._changes.values():
            merged.update(changes)
        return {key: value for key, value in merged.items() if value is not None}

    def _read(self, before: State | None) -> State:
        """The cluster's state. Topics and groups that ``before`` lacks count as a fixture's."""
        cluster, expected = self.cluster, self._expected()
        state: State = {
            _CLOCK: self.parts.clock_advance,
            _BROKERS: [broker.id for broker in cluster.brokers],
            _VOTERS: voters_of(cluster),
        }
        state.update({Key("service", one): True for one in self.parts.services})
        state.update({Key("transaction", name): True for name in self._transactions.ids()})
        state |= read_contents(
            cluster, lambda key: key in expected or (before is not None and key not in before)
        )
        resources = _resources(of_kind(state, "records"), self._log.read().resources, expected)
        for broker in cluster.brokers:
            with self._admin_of(broker) as admin:
                state.update(read_settings(admin, broker.id, resources))
        return state

    def _admin_of(self, broker: Broker) -> Admin:
        return self.parts.new_admin(monotonic() + _TIMEOUT, broker)

    def _is_whole(self) -> bool:
        return not self.parts.network.may_lag and all(
            broker.is_running and not broker.is_paused for broker in self.cluster.brokers
        )

    @contextmanager
    def _noting_failure(self) -> Iterator[None]:
        try:
            yield
        except (errors.PabalError, TimeoutError) as error:
            self.failure = self.failure or str(error)


def _resources(
    topics: Iterable[str], changed: Iterable[tuple[str, str]], expected: State
) -> set[tuple[str, str]]:
    """These topics, and the other named resources that have changed or belong to the baseline."""
    named = {*changed, *(key[:2] for key in expected)}
    return {("topic", name) for name in topics} | {each for each in named if each[0] in _NAMED}
