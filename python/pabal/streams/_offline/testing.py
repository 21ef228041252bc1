"""Tests a program on the real engine, without a broker and on virtual time."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any

from pabal import _core
from pabal._base.arguments import INT32, TopicName, flag, text, whole
from pabal._base.duration import Duration
from pabal._base.real_time import since_1970
from pabal._host import deferred_checks
from pabal.streams._building.changes import StateChange, continuation, require_compatible
from pabal.streams._drops import Drops
from pabal.streams._failures import Failures
from pabal.streams._offline import in_memory
from pabal.streams._offline.in_memory import EPOCH, MILLISECOND, Moment
from pabal.streams._program import Streams
from pabal.streams._queries import TableView
from pabal.streams._reports import with_sources
from pabal.streams._times import Times, times_of
from pabal.tables._expressions.windows import total
lazy from pabal._rows.row_types import RowType

__all__ = ["OutputRecord", "TestClock", "TestDriver"]

_DAY_MS = 86_400_000
_MOST_PARTITIONS = 1000


@dataclass(frozen=True)
class OutputRecord:
    """A record that a program wrote in a test.

    Attributes
    ----------
    key : str, bytes or None
        Text if it is UTF-8.
    value : object
        As `TestDriver.read` returns it.
    data : bytes or None
        The value as it is in the topic.
    headers : dict
        The last value of each name; text if it is UTF-8.
    """

    key: str | bytes | None
    value: Any
    data: bytes | None
    headers: dict[str, str | bytes | None]
    timestamp: datetime
    partition: int
    offset: int


class TestDriver:
    """Runs a program with partitions, commits and crashes, in memory and while time stands still.

    The fixture ``pabal_streams`` is this class. If a record fails and the program has neither
    ``dead_letters`` nor ``on_error``, the call that processed it raises a `FailedRecordError`.
    After a repartition, that is the call that follows `send`, or in pytest the end of the test.
    Late rows go to the dead letters, as on a cluster.
    The functions of ``process`` and ``fold`` get their state as if each record were a batch.

    Parameters
    ----------
    program : Streams
        Steps that are added to it later do not count.
    partitions : int or mapping
        Of all sources, or of some by their names; the others have one.
    seed : int, optional
        Chooses how partitions are interleaved, where batches are cut and when tasks commit.
    crashes : bool
        The seed also places crashes.
    now : datetime or str, optional
        Where the clock starts; by default at the next midnight in UTC.

    Examples
    --------
    >>> from pabal.streams import Streams, TestDriver, col, tumbling
    >>> text = Streams("text")
    >>> words = text.stream("words", str, idle=1).group_by(word="value")
    >>> words.window(tumbling(minutes=5)).agg(n=col("value").count()).select("n").to("counts")
    >>> test = TestDriver(text, partitions=3)
    >>> test.send("words", "tea", "tea")
    >>> test.read("counts")
    []
    >>> test.clock.advance(minutes=6)
    >>> test.read("counts")
    [{'n': 2}]
    """

    __test__ = False  # Keeps pytest from collecting it.

    def __init__(
        self,
        program: Streams,
        *,
        partitions: int | Mapping[str, int] = 1,
        seed: int | None = None,
        crashes: bool = False,
        now: Moment | None = None,
    ) -> None:
        if flag(crashes, "crashes") and seed is None:
            raise ValueError("crashes=True needs a seed, which places the crashes")
        self._first_records: dict[str, list[in_memory.NewRecord]] = {}  # With keys, by topic.
        self._version = _Version(program, self._first_records)
        if now is None:
            now = (int(since_1970() * 1000) // _DAY_MS + 1) * _DAY_MS
        by_topic = partitions if isinstance(partitions, Mapping) else {}
        for topic, count in by_topic.items():
            self._version.source_type(topic)
            whole(count, f"the partitions of {topic}", 1, _MOST_PARTITIONS)
        self._driver = _core.Driver(
            self._version.plan,
            1 if by_topic is partitions else whole(partitions, "partitions", 1, _MOST_PARTITIONS),
            dict(by_topic),
            in_memory.milliseconds(now, "now"),
            None if seed is None else whole(seed, "seed"),
            crashes,
        )
        self._stores = continuation((), self._version.plan, self._read_changelog).stores
        self._positions: Counter[str] = Counter()
        self._unread: defaultdict[str, list[OutputRecord]] = defaultdict(list)

    def __repr__(self) -> str:
        return f"<pabal.streams.TestDriver {self._version.plan.id} at {self.clock.now}>"

    @property
    def clock(self) -> TestClock:
        """The clock, which moves only when it is advanced."""
        return TestClock(self)

    def send(
        self,
        topic: TopicName,
        *values: object,
        key: object = None,
        at: Moment | None = None,
        partition: int | None = None,
        headers: Mapping[str, str | bytes | None] | None = None,
    ) -> None:
        """Commit what came before, then append records and process them without a commit.

        Parameters
        ----------
        topic : str
            A source of the program.
        *values : object
            Objects of the source's type, dicts, bytes as they are, or None for no value.
        key : object, optional
            Text, bytes, a number, or a tuple for several columns.
        at : datetime, str or int, optional
            The timestamp; by default that of the clock. Without a time zone it is in UTC.
        partition : int, optional
            By default that of the key.
        headers : mapping, optional
            Values by name.
        """
        topic = text(topic, "topic")
        if not values:
            raise TypeError("send() needs a value; None is a record without one")
        rest = (
            list((headers or {}).items()),
            self._driver.now() if at is None else in_memory.milliseconds(at, "at"),
            in_memory.BY_KEY if partition is None else whole(partition, "partition", 0, INT32),
        )
        kind = self._version.source_type(topic)
        data = in_memory.encoded(in_memory.with_zones(values, self._version.sources[topic]), kind)
        self._append(topic, [(in_memory.key_bytes(key), value, *rest) for value in data])

    def send_many(
        self,
        topic: TopicName,
        rows: Any,
        *,
        key: str | Sequence[str] | None = None,
        time: str | None = None,
        process: bool = True,
    ) -> None:
        """Send a list of rows or a frame, like `send`. ``key`` and ``time`` name columns.

        With ``process=False`` they are only appended. At the start of a test, that makes a replay:
        the program finds all records in its topics.
        """
        topic = text(topic, "topic")
        kind = self._version.source_type(topic)
        rows = in_memory.with_zones(rows, self._version.sources[topic], time)
        records = in_memory.records_of(rows, kind, key, time, self._driver.now())
        if flag(process, "process"):
            self._append(topic, records)
        else:
            self._look_at_keys(topic, records)
            self._driver.append(topic, records)

    def read(self, topic: TopicName) -> list[Any]:
        """Commit, and return the values that were written to a topic since the last read of it.

        A value is a dict of its columns, a bare text or number, or None for a deletion. Dead
        letters are bytes.
        """
        return [record.value for record in self.read_records(topic)]

    def read_records(self, topic: TopicName) -> list[OutputRecord]:
        """Read like `read`, but with keys, headers and timestamps."""
        topic, outputs = text(topic, "topic"), self._version.outputs
        if topic not in outputs:
            raise ValueError(in_memory.unknown("output", topic, outputs))
        self._settle()
        self._decode_new(topic)
        return self._unread.pop(topic)

    def table(self, name: str) -> TableView:
        """Return a named table, as `Running.table` does. Each query commits what was sent."""
        return in_memory.table_of(self._driver, name, self._settle)

    def time(self) -> Times:
        """Commit, and return the time of each partition and why windows are still open."""
        self._settle()
        return times_of([with_sources(self._driver.report(), self._version.plan)])

    def dropped(self) -> Drops:
        """Commit, and return how many rows each step has dropped, by their reasons."""
        self._settle()
        return Drops([with_sources(self._driver.report(), self._version.plan)])

    def crash(self) -> None:
        """Lose what was not committed, so that the last `send` is processed again."""
        self._driver.crash()

    def finish(self) -> None:
        """Close all windows and fire all timers, as ``run(until="end")`` does."""
        self._run(self._driver.finish)

    def upgrade(self, program: Streams) -> list[StateChange]:
        """Go on with another version of the program, and return what became of each store.

        As with ``keep_results=True`` on a cluster, the edit applies only to new records.

        Raises
        ------
        IncompatibleProgramError
            If it cannot use the state. The old version then goes on.
        """
        version = _Version(program, self._first_records)
        if version.plan.id != self._version.plan.id:
            raise ValueError(
                f"a new version needs the same id, {self._version.plan.id}, not {version.plan.id}"
            )
        self._settle()
        plan, changes, stores = continuation(self._stores, version.plan, self._read_changelog)
        require_compatible(changes)
        for topic in self._version.outputs:
            self._decode_new(topic)  # With the columns that they were written with.
        self._driver.replace(plan)
        self._stores = list({store.name: store for store in self._stores + stores}.values())
        self._version = version
        return changes

    def _read_changelog(self, topic: str) -> list[tuple[bytes, bool]]:
        return [(key or b"", value is not None) for key, value, *_ in self._driver.read(topic, 0)]

    def _decode_new(self, topic: str) -> None:
        records = self._driver.read(topic, self._positions[topic])
        self._positions[topic] += len(records)
        values = in_memory.values_of(
            self._version.outputs[topic], [record[1] for record in records]
        )
        self._unread[topic] += [
            OutputRecord(
                in_memory.text_or_bytes(key),
                value,
                data,
                {name.decode(errors="replace"): in_memory.text_or_bytes(v) for name, v in headers},
                EPOCH + timestamp * MILLISECOND,
                partition,
                offset,
            )
            for value, (key, data, headers, timestamp, partition, offset) in zip(
                values, records, strict=True
            )
        ]

    def _append(self, topic: str, records: list[in_memory.NewRecord]) -> None:
        self._settle()
        self._look_at_keys(topic, records)
        self._driver.append(topic, records)
        self._run(self._driver.process)
        deferred_checks.defer(self._settle)

    def _look_at_keys(self, topic: str, records: list[in_memory.NewRecord]) -> None:
        """Plan anew for the first keys of a topic, as a start does for those that it finds."""
        if topic in self._first_records or not any(record[0] for record in records):
            return
        before = self._version.plan
        plan = self._version.plan_for({**self._first_records, topic: records})
        if plan.fingerprint != before.fingerprint:
            if self._first_records.keys() & _read_with_keys(plan) - _read_with_keys(before):
                raise ValueError(
                    f"the keys of {topic} are not written like those that were sent to the other "
                    "side of its join; pass key= to both sources"
                )
            self._driver.replace(plan)
            self._version.plan = plan
        self._first_records[topic] = records

    def _settle(self) -> None:
        self._run(self._driver.settle)

    def _run(self, action: Callable[[], None]) -> None:
        deferred_checks.cancel(self._settle)
        action()
        self._version.failures.raise_overlooked()


class TestClock:
    """The clock of a `TestDriver`."""

    __test__ = False

    def __init__(self, test: TestDriver) -> None:
        self._test = test

    @property
    def now(self) -> datetime:
        """What the clock shows, in UTC."""
        return EPOCH + self._test._driver.now() * MILLISECOND

    def advance(
        self,
        duration: Duration | None = None,
        *,
        days: float | None = None,
        hours: float | None = None,
        minutes: float | None = None,
        seconds: float | None = None,
    ) -> None:
        """Let time pass without records, and return when everything that fell due is committed.

        As in a cluster, this closes windows only if their source has ``idle=``.
        """
        by = total("advance", duration, days=days, hours=hours, minutes=minutes, seconds=seconds)
        self._test._run(lambda: self._test._driver.advance(by // MILLISECOND))


def _read_with_keys(plan: _core.Plan) -> set[str]:
    sources = (node for node in plan.nodes if node.kind == "source" and node.shape.is_key_read)
    return {plan.topics[node.topic].name for node in sources if node.topic is not None}


class _Version:
    """A program as it was when the test got it."""

    def __init__(self, program: Streams, records: Mapping[str, list[in_memory.NewRecord]]) -> None:
        if not isinstance(program, Streams):
            raise TypeError(f"a test needs a pabal.Streams, not {type(program).__name__}")
        steps = program._steps.ordered()
        self.failures = Failures(program)
        letters = program._letters_on_cluster
        self._plan = partial(program._plan, steps, self.failures, dead_letters=letters)
        self.plan = self.plan_for(records)
        self.outputs = in_memory.outputs_of(steps)
        if letters is not None:
            self.outputs[letters] = in_memory.RAW
        self.sources = in_memory.sources_of(steps)
        self._types = {name: program._source_types[name] for name in self.sources}

    def plan_for(self, records: Mapping[str, list[in_memory.NewRecord]]) -> _core.Plan:
        return self._plan(in_memory.InputCatalog(records))

    def source_type(self, topic: str) -> RowType:
        if topic not in self._types:
            raise ValueError(in_memory.unknown("source", topic, self._types))
        return self._types[topic]
