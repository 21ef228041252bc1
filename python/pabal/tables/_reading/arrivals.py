"""The waits of a topic: one consumer follows it, so that no record is fetched or decoded twice."""

import heapq
from collections import Counter, deque
from collections.abc import Callable, Coroutine, Mapping
from datetime import datetime
from itertools import zip_longest
from operator import attrgetter
from typing import Any, Literal

from pabal import errors
from pabal._base.arguments import INT32, LOG_END, LOG_START, timestamp, whole
from pabal._base.authors import Authors
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.consuming.consumer import Consumer, poll_list, poller_of, watch_truncations
from pabal._client.requests import Client
from pabal._client.waits.groups import Commits
from pabal._client.waits.loop import NotYet, Wait, WaitTimeoutError
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.positions import Bound, bound, offsets_at
from pabal._protocol.records import Record
from pabal.admin._group import Group, final_commits_of
from pabal.tables._options import Condition, Filter, WaitOptions, check_options, is_of_polars
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._row import Row
from pabal.tables._row_list import Rows
from pabal.tables._search.filtering import fields_in

__all__ = ["Arrivals", "Condition"]


_IDLE_POLL = 0.02  # Seconds. A record ends the poll at once.
_BUSY_POLL = 0.001  # A marker moves the position without ending the poll.
_PAUSE = 0.001  # Between polls, for other greenlets.
_LISTENING = 0.2  # Between the other requests of a look, which would delay a record.
_UNREACHABLE = 10**9  # Offsets beyond the end of a log. Seconds since 1970 are more.
_OTHERS_SHOWN = 10
_LEFTOVERS = (
    "An earlier test has written {}, and this test none. To count the records of earlier tests, "
    'pass since="earliest".'
)


class Arrivals:
    """The matching records of a topic so far. As text, it shows what the topic has."""

    def __init__(
        self, topic: str, login: Mapping[str, Any], where: Filter, options: WaitOptions
    ) -> None:
        check_options(options, WaitOptions)
        self._topic = topic
        self._topic_id = ""
        partition, since = options.get("partition"), options.get("since")
        self._partition = None if partition is None else whole(partition, "partition", 0, INT32)
        self._since: Bound = bound("earliest" if since is None else since, "since")
        self._accepts_leftovers = since is not None
        self._authors = Authors()
        if self._since == "latest":
            raise ValueError(
                'since="latest" would miss a record that arrives just before the wait: '
                "pass an offset or a time from before the application wrote"
            )
        self._function = where if callable(where) else None
        key = options.get("key")
        condition = None if is_of_polars(where) or callable(where) else where
        fields = fields_in(condition)
        self._expression = None
        if is_of_polars(where):
            from pabal.tables._reading.held_filter import HeldFilter  # It needs pyarrow.

            self._expression = HeldFilter(where, options.get("on_error", "raise"))
            fields = self._expression.fields
        self._decoder = RowDecoder(options, topic, fields)
        self._sieve = self._decoder.sieve(condition)
        self._is_strict = False  # Whether a record that the filter cannot judge fails at once.
        self._noun = "record" if where is None and key is None else "matching record"
        self._matches: dict[TopicPartition, list[Row]] = {}  # Not filtered by Polars yet.
        self._firsts: dict[TopicPartition, int] = {}  # Where the reading began.
        self._decodes_all = condition is None and key is None and not self._decoder.unwraps
        # They outlast an error that passes. Each has its row, if the core has decoded it.
        self._unjudged: deque[tuple[Record, Row | Literal[False] | None]] = deque()
        self._others: deque[Record] = deque(maxlen=_OTHERS_SHOWN)  # The last mismatches.
        self._other_count = 0
        self._open: list[TopicPartition] = []  # The partitions with an open transaction.
        level = options.get("isolation_level", "read_committed")
        self._reads_committed = level == "read_committed"
        own = {"isolation_level": level, "auto_offset_reset": "earliest", "fetch_max_wait_ms": 50}
        settings: dict[str, Any] = {**login, **own, "allow_auto_create_topics": False}
        self._consumer = Consumer(**settings)
        watch_truncations(self._consumer, lambda _: self._start_over())

    def close(self) -> None:
        """Close the consumer."""
        self._consumer.close()

    def at_least(self, count: int, wait: Wait) -> Rows:
        """Return all matches once there are so many. The filter fails only at the time-out."""
        __tracebackhide__ = True

        def look(client: Client) -> Rows:
            self._await_matches(client, count, wait)
            self._catch_up(client)
            if not self._has(count):
                self._note_open_transactions(client)
                raise NotYet(self)
            return self._result()

        failure = f"{self._topic} did not get {counted(count, self._noun)}"
        try:
            return wait.until(look, failure, _PAUSE)
        except WaitTimeoutError:
            self._check_filter()
            raise

    def exactly(self, count: int, wait: Wait, after: Group | None, inputs: list[str]) -> Rows:
        """Return the matches once there are so many, and no transaction or input may add more."""
        __tracebackhide__ = True
        self._is_strict = True
        expected = counted(count, self._noun)
        premature: Commits | None = None  # The group seemed finished, but records were missing.

        def look(client: Client) -> Rows:
            __tracebackhide__ = True
            nonlocal premature
            self._await_matches(client, count, wait)
            before = self._catch_up(client)
            if self._expression and self._expression.misfit:
                raise self._expression.misfit
            commits, busy = None, None
            try:
                if after is not None:
                    commits = final_commits_of(after, inputs, client.left)
            except NotYet as reason:
                busy = reason
            self._note_open_transactions(client)
            if (found := self._catch_up(client)) > count:
                raise AssertionError(f"{self._topic} should have {expected}, but {self}")
            if found == count and self._leftovers(count):  # A further one would be too many.
                raise AssertionError(f"{self._topic} should get {expected} in this test: {self}")
            if commits:
                commits.check_omission()
            if busy is not None:
                raise NotYet(busy, f"\nAs for {self._topic}, ", self)
            if found < count and not self._open:
                premature = commits
            if before < count or self._open:  # Later records may stem from later input.
                raise NotYet(self)
            self._check_filter()
            if commits and commits == premature:
                warn(
                    f"{self._topic} got records after the group's last commit, so more may follow: "
                    "let the application flush before it commits, or stop it before you count"
                )
            return self._result()

        try:
            return wait.until(look, f"{self._topic} did not settle at {expected}")
        except AssertionError:  # Too many records, or too few.
            self._check_filter()
            raise

    def _check_filter(self) -> None:
        __tracebackhide__ = True
        if self._expression and (error := self._expression.misfit or self._expression.failure):
            raise error
        self._sieve.check(skips=self._decoder.misfits.skips)

    def _has(self, count: int) -> bool:
        """Return whether there are so many matches, and no error of the filter has caused them."""
        return self._count >= count and self._sieve.doubt() is None and not self._leftovers(count)

    def _leftovers(self, count: int) -> int:
        """Return the matches of earlier tests, if only they can make up ``count``.

        They do count once this test has added a match, as in ``wait_for(before + 1)``.
        """
        if self._accepts_leftovers or not self._authors.test_starts:
            return 0
        written = Counter[str]()
        for row in (row for rows in self._chosen() for row in reversed(rows)):
            author = self._authors.of((self._topic_id, row.partition), row.offset)
            if author == "this test":
                return 0
            written[author] += 1
        return written["earlier test"] if written["wider fixture"] < count else 0

    @property
    def _count(self) -> int:
        return sum(map(len, self._chosen()))

    def _chosen(self) -> list[list[Row]]:
        partitions = list(self._matches.values())
        return self._expression.matches(partitions) if self._expression else partitions

    def _await_matches(self, client: Client, count: int, wait: Wait) -> None:
        """Wait briefly until there are so many, except in the first look."""
        is_first = not self._matches
        if wait.cluster is not None:
            self._authors = wait.cluster.authors
        self._follow_partitions(client)
        if is_first or self._has(count):
            return
        for _ in attempts(monotonic() + min(_LISTENING, wait.left), longest=_PAUSE):
            self._poll(_IDLE_POLL)
            if self._has(count):
                return

    def _ends(self, client: Client, *, committed: bool) -> dict[TopicPartition, int]:
        return requests.offsets.at(client, self._matches, LOG_END, committed=committed).all()

    def _note_open_transactions(self, client: Client) -> None:
        if self._reads_committed:
            marks, stable = self._ends(client, committed=False), self._ends(client, committed=True)
            self._open = [place for place in sorted(marks) if stable[place] < marks[place]]

    def _catch_up(self, client: Client) -> int:
        """Read up to the present end of every partition, and return the number of matches."""
        ends = self._ends(client, committed=self._reads_committed)
        fetcher = poller_of(self._consumer).core
        while any(fetcher.state(place)[0] < end for place, end in ends.items()):
            if not client.left:
                raise TimeoutError(fetcher.outages.explain("it could not be read to its end"))
            self._poll(_BUSY_POLL)
        return self._count

    def _follow_partitions(self, client: Client) -> None:
        """Begin to read the partitions that are new."""
        described = requests.topics.describe_each(client, [self._topic])
        topic = described.all(errors.UnknownTopicOrPartitionError).get(self._topic)
        if topic is None or self._topic_id not in ("", topic.id):
            raise errors.PabalError(f"cannot wait for {self._topic}: the topic was deleted")
        self._topic_id, total = topic.id, len(topic.partitions)
        if self._partition is not None and self._partition >= total:
            raise ValueError(f"{self._topic} has no partition {self._partition}; it has {total}")
        indexes = range(total) if self._partition is None else [self._partition]
        places = [TopicPartition(self._topic, index) for index in indexes]
        if new := [place for place in places if place not in self._matches]:
            self._firsts |= self._first_offsets(client, new)
            self._consumer.assign(places)
            for place in new:
                self._consumer.seek(place, self._firsts[place])
                self._matches[place] = []

    def _start_over(self) -> None:
        """Forget what was read, since a log has lost some of it."""
        for place, rows in self._matches.items():
            self._consumer.seek(place, min(self._firsts[place], self._consumer.position(place)))
            rows.clear()
        self._unjudged.clear()
        self._others.clear()
        self._other_count = 0

    def _first_offsets(
        self, client: Client, places: list[TopicPartition]
    ) -> dict[TopicPartition, int]:
        def listed(time: int) -> dict[TopicPartition, int]:
            return requests.offsets.at(client, places, time).all()

        starts = listed(LOG_START)
        if self._since == "earliest" or self._matches:  # All of an added partition is new.
            return starts
        ends = listed(LOG_END)
        if isinstance(self._since, int) and self._since > max(ends.values()) + _UNREACHABLE:
            raise ValueError(
                f"since={self._since} is an offset far beyond the end of {self._topic}: "
                "pass a datetime for a time"
            )
        return offsets_at(self._since, starts, ends, listed)

    def _poll(self, timeout: float) -> None:
        records = poll_list(self._consumer, timeout)
        if self._since != "earliest":
            records = records.select(list(map(self._is_since, records)))
        rows = self._decoder.plain_rows(records) if records and self._decodes_all else ()
        self._unjudged.extend(zip_longest(records, rows))
        while self._unjudged:
            record, plain = self._unjudged[0]
            row = plain or self._sifted(record)
            if row is not None and (self._function is None or _is_wanted(self._function, row)):
                self._matches[TopicPartition(row.topic, row.partition)].append(row)
            else:
                self._other_count += 1
                self._others.append(record)
            self._unjudged.popleft()
        self._sieve.check_registry()
        if self._is_strict:
            self._sieve.check_records(skips=self._decoder.misfits.skips)

    def _is_since(self, record: Record) -> bool:
        """``since`` may lie beyond the end of the log, where no consumer can start."""
        if isinstance(self._since, datetime):
            return record.timestamp >= timestamp(self._since)
        return not isinstance(self._since, int) or record.offset >= self._since

    def _sifted(self, record: Record) -> Row | None:
        shown = self._decoder.unwrapped(record)
        return self._decoder.row(shown) if shown and self._sieve.matches(shown) else None

    def _rows(self) -> Rows:
        return Rows(heapq.merge(*self._chosen(), key=attrgetter("timestamp")))

    def _result(self) -> Rows:
        self._decoder.misfits.report()
        for note in self._sieve.findings().notes:
            warn(f"reading {self._topic}: {note}")
        return self._rows()

    def __str__(self) -> str:
        rows = self._rows()
        lines = [f"it has {len(rows)}:\n{rows!r}" if rows else "it has none"]
        if leftovers := self._leftovers(len(rows)):
            lines.append(_LEFTOVERS.format(counted(leftovers, self._noun)))
        if self._others:
            try:
                others = Rows(self._decoder.rows(self._others))
            except errors.PabalError:
                others = Rows(RowDecoder({}).rows(self._others))
            which = ", the last of them" if self._other_count > len(others) else ""
            lines += [f"{counted(self._other_count, 'record')} did not match{which}:", repr(others)]
        if self._expression:
            judged = counted(sum(map(len, self._matches.values())), "record")
            lines.append(f"Polars judged {judged}.")
        if self._open:
            names = ", ".join(f"{topic}-{index}" for topic, index in self._open)
            lines.append(f"A transaction is open in {names}, and hides all later records.")
        return "\n".join([*lines, *self._sieve.findings().notes])


def _is_wanted(where: Callable[[Row], object], row: Row) -> bool:
    if isinstance(verdict := where(row), Coroutine):
        verdict.close()
        raise TypeError("where returned a coroutine: pass a plain function")
    return bool(verdict)
