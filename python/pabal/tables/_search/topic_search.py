"""`Search`: finds records in a topic of pabal or Apache Kafka."""

import logging
import math
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import closing
from datetime import datetime, timedelta
from inspect import signature
from typing import Any, Literal, NamedTuple, Unpack

from pabal._base.arguments import (
    INT32,
    INT64,
    TopicName,
    either,
    flag,
    items,
    named,
    timestamp,
    topic_name,
    whole,
)
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import hint
from pabal._base.local_clusters import Address
from pabal._base.real_time import monotonic
from pabal._client.settings import AdminSettings
from pabal._protocol.positions import Bound, Position, bounds, moment, times_between
from pabal._protocol.records import Record
from pabal.tables._search.filtering import RecordTest, Rewrite, Sieve
from pabal.tables._search.merging import Merge, Room
from pabal.tables._search.reader import Reader
from pabal.tables._search.report import Ending, Found, Report
lazy from pabal._base.sizes import bytes_in
lazy from pabal._rows.unwrapping import Unwrapper
lazy from pabal.registry._client import RegistryClient
lazy from pabal.tables._expressions.expr import Expr
lazy from pabal.tables._search.following import follow
lazy from pabal.tables._search.key_choice import KeySieve
lazy from pabal.tables._search.terms import Term

__all__ = ["Rewritten", "Search", "newest", "search"]

Order = Literal["newest", "oldest", "live"]
Start = int | datetime | timedelta | Mapping[int, int] | None
IsolationLevel = Literal["read_uncommitted", "read_committed"]

_REPORT_INTERVAL = 0.1  # Seconds.


class Rewritten(NamedTuple):
    """A filter for what a step makes of the records, such as the console's view of them."""

    condition: "Term | None"
    step: Rewrite


class Search:
    """A search that yields its records while it reads. `search` returns them as a list.

    It joins no group, commits nothing and creates no topic. See docs/guides/search.md.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
        ``host:port`` of some brokers of the cluster.
    topic : str
        The topic to read.
    where : str or Expr, optional
        A filter such as ``'amount > 100 and customer.country == "KR"'``, or a Streams expression.
    limit : int or None
        The most records to return.
    order : "newest", "oldest" or "live"
        Partitions are read by offset, and merged by timestamp. ``"live"`` waits for new records.
    since, until : int, str, datetime or timedelta, optional
        The lower and upper bound in every order: an offset, a time, a duration before now such as
        ``"1h"``, ``"earliest"`` or ``"latest"``. ``since`` is included, and ``until`` is not.
    start : mapping or position, optional
        Where to continue within the bounds, usually the ``report.rest`` of an earlier search.
        ``"newest"`` goes back from there.
    partition, partitions : int, iterable of int, optional
        One partition, or several; by default all.
    key : object, optional
        Only records with this key, as for `pabal.Topic.read`.
    unwrap : bool
        Whether the filter sees the rows within the envelopes of Debezium and JsonConverter. The
        records are returned as they are stored.
    isolation_level : "read_committed" or "read_uncommitted"
        The second also finds the records of aborted and open transactions.
    registry : str or RegistryClient, optional
        The schema registry, to filter by the fields of Avro, Protobuf and JSON Schema.
    max_bytes : int, str or None
        The search stops when its records have this size, such as ``"1GiB"``.
    timeout : str, timedelta or float
        How long to wait for a partition before it is reported as a problem, in seconds.
    **settings
        The settings of `pabal.Admin`, such as those for TLS and SASL.

    Attributes
    ----------
    report : Report
        How far it has come. Any thread may read this.

    Raises
    ------
    FilterError
        If ``where`` is not understood.
    pabal.errors.KafkaError
        In the iteration, if the topic does not exist or the user may not read it.

    Examples
    --------
    >>> producer.send_many("orders", [b'{"cups": 1}', b'{"cups": 3}']).result()
    2
    >>> running = Search(cluster.bootstrap_servers, "orders", "cups > 2", order="live", since=0)
    >>> for record in running:
    ...     running.cancel()
    >>> print(record.value, running.report)
    b'{"cups": 3}' 1 match in 2 records; cancelled
    """

    def __init__(
        self,
        bootstrap_servers: Address,
        topic: TopicName,
        where: str | Expr | RecordTest | Rewritten | None = None,
        *,
        limit: int | None = 20,
        order: Order = "newest",
        since: Position | None = None,
        until: Position | None = None,
        start: Start = None,
        partition: int | None = None,
        partitions: Iterable[int] | None = None,
        key: object = None,
        unwrap: bool = False,
        isolation_level: IsolationLevel = "read_committed",
        registry: str | RegistryClient | None = None,
        max_bytes: int | str | None = 256 << 20,
        timeout: Duration = 10.0,
        **settings: Unpack[AdminSettings],
    ) -> None:
        if order not in ("newest", "oldest", "live"):
            raise ValueError(f"order must be 'newest', 'oldest' or 'live', not {order!r}")
        for name in settings.keys() - AdminSettings.__annotations__.keys():
            known = signature(Search).parameters.keys() | AdminSettings.__annotations__.keys()
            if way := hint("Search", name, known):  # The others get the error of `pabal.Admin`.
                raise TypeError(f"a search has no setting {name!r}{way}")
        self.report = Report()
        self._topic = topic_name(topic)
        self._order = order
        self._start = _checked_start(start)
        self._since: Bound | None
        self._until: Bound | None
        self._since, self._until = bounds(since, until)
        if order == "live" and until is not None:
            raise ValueError("a live search has no end: leave out until, or use order='oldest'")
        self._chosen = None
        partitions = either(
            partitions=partitions, partition=None if partition is None else [partition]
        )
        if partitions is not None:
            given = items(partitions, "partitions")
            self._chosen = {whole(one, "a partition's number", 0, INT32) for one in given}
        size = bytes_in(max_bytes) or max_bytes if isinstance(max_bytes, str) else max_bytes
        self._room = Room(
            math.inf if limit is None else whole(limit, "limit", 1),
            math.inf if size is None else whole(size, "max_bytes", 1),
        )
        asked = where.condition if isinstance(where, Rewritten) else where
        condition = None if isinstance(asked, RecordTest) else asked
        if key is None:
            self._sieve = Sieve(condition, registry, self._topic)
        else:
            self._sieve = KeySieve(key, condition, registry, self._topic)
        if flag(unwrap, "unwrap"):
            unwrapper = Unwrapper(registry, note=self._sieve.note_failure)
            self._sieve.rewrite(unwrapper, returns_stored=True)
        if isinstance(where, Rewritten):
            self._sieve.rewrite(where.step, returns_stored=True)
        self._sieve.test = where if isinstance(where, RecordTest) else None
        self._sieve.restrict(times_between(self._since, self._until))
        patience = seconds(timeout, "timeout")
        self._reader = Reader(
            bootstrap_servers, self._topic, self._sieve, isolation_level, patience, settings
        )
        self._merge: Merge | None = None
        self._stops: dict[int, int] = {}  # Where the oldest records end, and later ones will be.
        self._notes: list[str] = []
        if order == "newest" and isinstance(start, timedelta):
            self._notes.append("It went back from start; for the records after it, use since.")
        self._match_count = 0
        self._is_started = False
        self._is_cancelled = False

    def cancel(self) -> None:
        """End the iteration. Any thread may call this."""
        self._is_cancelled = True

    def __iter__(self) -> Iterator[Record]:
        with closing(self.steps()) as steps:
            yield from (record for record in steps if record is not None)

    def steps(self) -> Generator[Record | None]:
        """Yield the records, and None several times a second while there is no match."""
        if self._is_started:
            raise RuntimeError("a search runs only once: create a new one")
        self._is_started = True
        ending: Ending = "cancelled"
        with self._reader, closing(self._records()) as records:
            try:
                due = 0.0
                for record in records:
                    self._match_count += record is not None
                    yield record
                    if self._is_cancelled:
                        return
                    if monotonic() >= due:
                        self._publish(None)
                        due = monotonic() + _REPORT_INTERVAL
                ending = "limit" if self._room.count <= 0 else "max_bytes"
                has_more = self._merge and self._merge.rest().keys() - self._reader.problems.keys()
                if not has_more and not (self._order == "live" and self._room.is_full()):
                    ending = "end"
            finally:
                self._publish(ending)

    def _records(self) -> Generator[Record | None]:
        named = self._start.keys() if isinstance(self._start, dict) else set()
        chosen = set(self._reader.connect(self._chosen, named))
        if isinstance(self._start, dict):
            chosen = chosen & named
        ends = self._reader.ends(chosen)
        for first in (self._start, self._since):
            if isinstance(first, int) and first > max(ends.values(), default=INT64):
                self._notes.append(f"No partition has reached offset {first}.")
        if self._order != "live" or self._start is not None or self._since is not None:
            ranges = self._ranges(ends)
            if self._order == "oldest":
                self._stops = {one: max(span.start, span.stop) for one, span in ranges.items()}
            self._merge = Merge(self._reader, ranges, self._room, backwards=self._order == "newest")
            yield from self._merge
        if self._order == "live" and not self._room.is_full():
            takes_new = self._chosen is None and not named
            since = self._since if isinstance(self._since, int) else 0
            yield from follow(
                self._reader, ends, self._room, since=since, takes_new_partitions=takes_new
            )

    def _ranges(self, ends: Mapping[int, int]) -> dict[int, range]:
        """Return the offsets to read, without the partitions that have a problem."""
        spans = self._reader.ranges(ends, self._since, self._until)
        backwards = self._order == "newest"
        if isinstance(self._start, datetime):
            found = self._reader.offsets(spans, timestamp(self._start) + backwards)
            cuts = {index: spans[index].stop if at < 0 else at for index, at in found.items()}
        else:
            cuts = {index: self._first_offset(index) + backwards for index in spans}
        return {
            index: range(spans[index].start, min(cut, spans[index].stop))
            if backwards
            else range(max(cut, spans[index].start), spans[index].stop)
            for index, cut in cuts.items()
        }

    def _first_offset(self, partition: int) -> int:
        if isinstance(self._start, dict):
            return self._start[partition]
        if isinstance(self._start, int):
            return self._start
        return INT64 if self._order == "newest" else 0

    def _publish(self, ending: Ending | None) -> None:
        sieve, problems = self._sieve, dict(self._reader.problems)
        undecoded_count, incomparable_count, notes = sieve.findings()
        rest = self._merge.rest() if self._merge else {}
        if rest.keys() - problems.keys():  # The others may get records before the next page.
            rest = self._stops | rest
        if self._merge and not isinstance(self._start, datetime):
            rest = {one: self._first_offset(one) for one in problems} | rest
        self.report = Report(
            match_count=self._match_count,
            read_count=sieve.read_count,
            read_bytes=sieve.read_bytes,
            undecoded_count=undecoded_count,
            incomparable_count=incomparable_count,
            fraction=self._merge.fraction() if self._merge else 0.0,
            ending=ending,
            rest=rest,
            problems=problems,
            notes=(*self._notes, *self._reader.notes(), *notes, *sieve.name_notes()),
            filter_error=sieve.fault(),
        )


def _checked_start(start: Start) -> int | datetime | dict[int, int] | None:
    if isinstance(start, str):
        raise TypeError(f"start must be an integer or report.rest; did you mean since={start!r}?")
    if isinstance(start, datetime | timedelta):
        return moment(start, "start")
    if isinstance(start, Mapping):
        return {whole(one, "a partition's number"): whole(start[one], "an offset") for one in start}
    return None if start is None else whole(start, "start")


def search(
    bootstrap_servers: Address,
    topic: TopicName,
    where: str | Expr | RecordTest | None = None,
    **options: Any,
) -> Found:
    """Return the records that match a filter; by default the newest 20. See `Search` for options.

    Whatever may have hidden a match is in ``report.notes``, and is a warning of the logger
    ``pabal``.

    Examples
    --------
    >>> producer.send_many("orders", [b'{"cups": 1}', b'{"cups": 3}']).result()
    2
    >>> found = search(cluster.bootstrap_servers, "orders", "cups > 2")
    >>> print([record.value for record in found], found.report)
    [b'{"cups": 3}'] 1 match in 2 records; complete
    """
    running = Search(bootstrap_servers, topic, where, **options)
    found = Found(list(running), running.report)
    stop = ["It stopped at max_bytes."] if found.report.ending == "max_bytes" else []
    for note in (*found.report.notes, *stop):
        logging.getLogger("pabal").warning("search in %s: %s", named(topic), note)
    return found


def newest(
    bootstrap_servers: Address,
    topic: TopicName,
    limit: int | None = None,
    *,
    partitions: Iterable[int] | None = None,
    max_bytes: int = 32 << 20,
    **options: Any,
) -> Found:
    """Return the newest records of a topic, the newest first.

    It stops at ``limit`` records, or at ``max_bytes``. Partitions that cannot be
    read are listed in ``report.problems``. The other options are those of `Search`.

    Examples
    --------
    >>> producer.send_many("orders", [b"tea", b"coffee", b"milk"]).result()
    3
    >>> [record.value for record in newest(cluster.bootstrap_servers, "orders", 2)]
    [b'milk', b'coffee']
    """
    running = Search(
        bootstrap_servers, topic, limit=limit, partitions=partitions, max_bytes=max_bytes, **options
    )
    return Found(list(running), running.report)
