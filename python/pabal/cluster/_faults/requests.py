"""The requests that applications have sent, as values and as a table."""

from collections.abc import Iterable
from typing import Any, NamedTuple

from pabal import errors
from pabal._base.arguments import BrokerId, GroupName, TopicName
from pabal._base.display import html_table, printable, text_table
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal.cluster._faults.catalog import REQUESTS, request_kind, short_name
from pabal.cluster._faults.target import FaultTarget, is_selected, known_broker, pattern
lazy from pabal import _core

__all__ = [
    "Request",
    "Requests",
    "TracedRequest",
    "read_requests",
    "select_requests",
    "trace_requests",
]

_COLUMNS = ("time", "took", "broker", "client", "request", "subject", "outcome")
_PARTITIONS_SHOWN = 4
_ROWS_SHOWN = 200  # In a notebook.
_FAULTS = {
    "fail": "failed",
    "lose_response": "response lost",
    "delay_response": "response delayed",
    "shorten_fetch": "shortened",
    "hold": "held",
    "dropped": "dropped",
}


class Request(NamedTuple):
    """A request that a broker has answered.

    Attributes
    ----------
    name : str
        Such as ``"Produce"`` or ``"OffsetCommit"``.
    version : int
        Its version in the protocol.
    time, duration : float
        When it arrived, in seconds since 1970, and how many seconds the broker took.
    broker : int
        The id of the broker.
    client_id : str
        The sender's ``client.id``.
    topics, groups : tuple of str
        Those that it names. A fetch in a session names only the topics that have changed.
    transactional_id : str or None
        That of its producer.
    offsets : dict of (str, int) to int or None
        Its partitions, each with the offset at which it was written, is fetched or is committed.
    records : int
        The number of records in a Produce request.
    aborts : bool
        Whether it is an EndTxn request that aborts its transaction.
    error : class of `pabal.errors` or None
        The first error in the response.
    fault : str or None
        What a fault did: ``"failed"``, ``"response lost"``, ``"response delayed"``, ``"held"``,
        ``"shortened"``, or ``"dropped"`` if the connection closed before the request was handled.
    """

    name: str
    version: int
    time: float
    duration: float
    broker: int
    client_id: str
    topics: tuple[str, ...]
    groups: tuple[str, ...]
    transactional_id: str | None
    offsets: dict[tuple[str, int], int | None]
    records: int
    aborts: bool
    error: type[errors.KafkaError] | None
    fault: str | None

    @property
    def topic(self) -> str | None:
        """The first of its topics."""
        return self.topics[0] if self.topics else None

    @property
    def group(self) -> str | None:
        """The first of its groups."""
        return self.groups[0] if self.groups else None

    @property
    def outcome(self) -> str:
        """What the client got: ``"ok"``, an error's name, ``"response lost"`` or ``"dropped"``.

        ``"asked to repeat"`` is no failure. Brokers let librdkafka repeat the first heartbeat of a
        member, so that it learns of a rebalance at once.
        """
        if self.fault in ("response lost", "dropped"):
            return self.fault
        is_repeated = (self.name, self.error) == ("Heartbeat", errors.RequestTimedOutError)
        if is_repeated and self.fault != "failed":
            return "asked to repeat"
        return "ok" if self.error is None else short_name(self.error)


class TracedRequest(Request):
    """A request with what only the search needs. ``delivered`` has the topics that gave records."""

    process = 0  # If it is unknown.
    delivered: tuple[str, ...] = ()
    is_idempotent = False


class Requests(list[Request]):
    """A list of requests in the order of their arrival, which shows itself as a table.

    Examples
    --------
    >>> _ = producer.send("orders", b"tea").result()
    >>> print(cluster.requests("Produce"))
    TIME   TOOK ... BROKER  CLIENT  REQUEST  SUBJECT               OUTCOME
    0.000  ... ms  0       pabal   Produce  orders-0@0, 1 record  ok
    """

    @property
    def names(self) -> list[str]:
        """The name of each request."""
        return [request.name for request in self]

    def _rows(self) -> list[list[str]]:
        return [
            [
                f"{one.time - self[0].time:.3f}",
                f"{one.duration * 1000:.1f} ms",
                str(one.broker),
                *map(printable, (one.client_id, one.name, _subject(one), _outcome(one))),
            ]
            for one in self
        ]

    def __repr__(self) -> str:
        return text_table(_COLUMNS, self._rows()) if self else "no requests"

    def _repr_html_(self) -> str:
        shown = Requests(self[-_ROWS_SHOWN:])
        title = f"the last {len(shown)} of " if len(shown) < len(self) else ""
        return html_table(title + counted(len(self), "request"), _COLUMNS, shown._rows())

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        printer.text(repr(self))  # IPython would show it as a list.


def _outcome(request: Request) -> str:
    if request.fault is None or request.fault == request.outcome:
        return request.outcome
    return f"{request.outcome} ({'by a fault' if request.fault == 'failed' else request.fault})"


def _subject(request: Request) -> str:
    places = [
        f"{topic}-{index}{'' if offset is None else f'@{offset}'}"
        for (topic, index), offset in request.offsets.items()
    ] or list(request.topics)
    if len(places) > _PARTITIONS_SHOWN:
        places[_PARTITIONS_SHOWN:] = [f"and {len(places) - _PARTITIONS_SHOWN} more"]
    parts = [
        *(f"group {group}" for group in request.groups),
        f"transaction {request.transactional_id}" if request.transactional_id else "",
        " ".join(places),
        counted(request.records, "record") if request.name == "Produce" else "",
        ("abort" if request.aborts else "commit") if request.name == "EndTxn" else "",
    ]
    return ", ".join(filter(None, parts))


def read_requests(file: _core.FaultFile, start: _core.LogMark) -> tuple[Requests, bool]:
    """The requests since a position of the log, and whether none of them was overwritten."""
    requests, is_complete = trace_requests(file, start, with_waiting=False)
    return Requests(map(Request._make, requests)), is_complete


def trace_requests(
    file: _core.FaultFile, start: _core.LogMark, *, with_waiting: bool
) -> tuple[list[TracedRequest], bool]:
    """The same in more detail; ``with_waiting``, also those that had arrived but not ended."""
    entries, is_complete = file.logged_since(start, with_waiting)
    requests = []
    for entry in sorted(entries, key=lambda entry: entry[0]):
        (
            time, duration, broker, api, version, client_id, groups, transactional_id, topics,
            partitions, records, aborts, error, effect, process, delivered, is_idempotent,
        ) = entry  # fmt: skip
        request = TracedRequest(
            REQUESTS[api].name,
            version,
            time,
            duration,
            broker,
            client_id,
            _distinct(topics),
            _distinct(groups),
            transactional_id or None,
            {(topics[topic], index): None if at < 0 else at for topic, index, at in partitions},
            records,
            aborts,
            errors.error_class(error) if error else None,
            _FAULTS.get(effect),
        )
        request.process, request.is_idempotent = process, is_idempotent
        request.delivered = _distinct(delivered)
        requests.append(request)
    return requests, is_complete


def _distinct(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))


def select_requests(
    target: FaultTarget,
    names: Iterable[str],
    topic: TopicName | None = None,
    group: GroupName | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: BrokerId | None = None,
) -> Requests:
    """Return the logged requests that match, as `pabal.Cluster.requests` describes."""
    wanted = {request_kind(name).name for name in names}
    topic, group = pattern(topic, "topic"), pattern(group, "group")
    transactional_id = pattern(transactional_id, "transactional_id")
    client_id = pattern(client_id, "client_id")
    broker = None if broker is None else known_broker(target, broker)
    file = target.fault_table.file  # The log outlives the brokers.
    requests, is_complete = read_requests(file, file.log_start())
    if not is_complete:
        warn(
            f"only the last {len(requests)} requests are kept; "
            "call clear_requests() before the part that interests you"
        )
    return Requests(
        one
        for one in requests
        if (not wanted or one.name in wanted)
        and any(is_selected(name, by=topic) for name in one.topics or [None])
        and any(is_selected(name, by=group) for name in one.groups or [None])
        and is_selected(one.transactional_id, by=transactional_id)
        and is_selected(one.client_id, by=client_id)
        and broker in (None, one.broker)
    )
