"""The methods of `pabal.Cluster` that disturb single requests."""

from __future__ import annotations

import inspect
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypedDict

from pabal import errors
from pabal.arguments import INT32, flag, topic_name, whole
from pabal.duration import Duration, seconds
from pabal.faults.catalog import ErrorChoice, RequestKind, error_of, request_kind, short_name
from pabal.faults.fault import Fault, call_text
from pabal.faults.requests import Requests, read_requests
from pabal.faults.target import FaultTarget, pattern
from pabal.real_time import is_true_by

if TYPE_CHECKING:
    from typing_extensions import Unpack

__all__ = ["RequestFaults", "Selection"]

# A broker gives these errors for records that are in its log.
_AFTER_APPEND = (errors.NotEnoughReplicasAfterAppendError, errors.RequestTimedOutError)
# A coordinator that cannot write gives up its partition, as in Kafka.
_OF_FULL_DISK = {
    "Produce": errors.KafkaStorageError,
    **dict.fromkeys(
        ("OffsetCommit", "TxnOffsetCommit", "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn"),
        errors.NotCoordinatorError,
    ),
}
_REQUESTS_SHOWN = 5


class Selection(TypedDict, total=False):
    """The arguments that select requests; see `RequestFaults.fail`."""

    topic: str | None
    partition: int | None
    group: str | None
    transactional_id: str | None
    client_id: str | None
    broker: int | None
    skip: int | None


class RequestFaults(FaultTarget):
    """A base of `pabal.Cluster`."""

    def fail(
        self,
        request: str,
        *,
        error: ErrorChoice,
        times: int | None = None,
        carried_out: bool | None = None,
        **selection: Unpack[Selection],
    ) -> Fault:
        """Answer requests with an error, in the fields in which a real broker gives it.

        An error of a topic or partition hits only the selected ones; the rest of the request
        succeeds. If several faults select a request, the oldest that is not used up hits it.

        Parameters
        ----------
        request : str
            Its name in Kafka's protocol, such as ``"Produce"``, ``"Fetch"`` or ``"OffsetCommit"``.
        error : class of `pabal.errors`, str or int
            The error, or its name or code.
        times : int, optional
            How many requests fail, on all brokers together. By default all, until the fault ends.
        carried_out : bool, optional
            Whether the request takes effect although it fails. By default only a Produce with
            ``RequestTimedOut`` or ``NotEnoughReplicasAfterAppend`` does, as on a real broker.
        topic, group, transactional_id, client_id : str, optional
            Select only requests with this name. ``"orders-*"`` selects all that begin like this.
        partition, broker : int, optional
            Select only requests for this partition, or to this broker.
        skip : int, optional
            How many selected requests pass before the first one is hit.

        Raises
        ------
        ValueError
            If there is no such request, or it cannot have this error or be selected in this way.

        Examples
        --------
        >>> from pabal.errors import NotEnoughReplicasError
        >>> with cluster.fail("Produce", topic="orders", error=NotEnoughReplicasError, times=1):
        ...     _ = producer.send("orders", b"tea").result()
        >>> [one.outcome for one in cluster.requests("Produce")]
        ['NotEnoughReplicas', 'ok']
        """
        kind = request_kind(request)
        chosen, is_whole = error_of(kind, error)
        by_default = kind.name == "Produce" and chosen in _AFTER_APPEND
        effect = {
            "error": chosen.code,
            "fails_whole_request": is_whole,
            "is_carried_out": by_default
            if carried_out is None
            else flag(carried_out, "carried_out"),
        }
        options = {"error": short_name(chosen), "times": times, "carried_out": carried_out}
        text = call_text("fail", kind.name, **options, **selection)
        return self._on_requests("fail", text, kind, times, selection, **effect)

    def lose_response(
        self, request: str, *, times: int | None = 1, **selection: Unpack[Selection]
    ) -> Fault:
        """Carry requests out, and then close their connection instead of answering.

        The client cannot know whether its request took effect, which is how duplicates come about.
        The arguments are those of `fail`, but by default one response is lost.

        Examples
        --------
        >>> with cluster.producer(enable_idempotence=False) as careless:
        ...     with cluster.lose_response("Produce"):
        ...         careless.send("orders", b"tea").result().offset
        1
        """
        kind = request_kind(request)
        text = call_text("lose_response", kind.name, times=times, **selection)
        return self._on_requests("lose_response", text, kind, times, selection)

    def delay_response(
        self,
        request: str,
        duration: Duration,
        *,
        times: int | None = None,
        **selection: Unpack[Selection],
    ) -> Fault:
        """Carry requests out, and answer ``duration`` seconds later, or when the fault ends.

        Later responses on the same connection wait, too. The other arguments are those of `fail`.

        Examples
        --------
        >>> with cluster.delay_response("Produce", 60) as fault:
        ...     sent = producer.send("orders", b"tea")
        ...     fault.wait()
        ...     sent.done()
        False
        """
        kind, delay = request_kind(request), seconds(duration, "duration")
        text = call_text("delay_response", kind.name, delay, times=times, **selection)
        return self._on_requests("delay_response", text, kind, times, selection, delay=delay)

    def shorten_fetches(
        self, records: int, *, times: int | None = None, **selection: Unpack[Selection]
    ) -> Fault:
        """Answer each Fetch with at most this many records of a partition, even of one batch.

        A test's few records usually arrive together. Now other faults can fall between them. The
        other arguments are those of `fail`.

        Examples
        --------
        >>> _ = producer.send_many("orders", [b"tea", b"coffee"]).result()
        >>> with cluster.shorten_fetches(1, times=1), cluster.delay_response("Fetch", 60, skip=1):
        ...     with cluster.consumer("orders", auto_offset_reset="earliest") as cook:
        ...         [record.value for record in cook.poll(timeout=10)], list(cook.poll(timeout=0.1))
        ([b'tea'], [])
        """
        most = whole(records, "records", 1, INT32)
        text = call_text("shorten_fetches", most, times=times, **selection)
        return self._on_requests(
            "shorten_fetch", text, request_kind("Fetch"), times, selection, records=most
        )

    def before(
        self, request: str, *, do: Callable[[], object], **selection: Unpack[Selection]
    ) -> Fault:
        """Hold the next such request, call ``do`` in another thread, and let the request go on.

        This puts any other fault at an exact place in the application's work. The selection is that
        of `fail`. An exception of ``do`` is raised when the fault ends.

        Examples
        --------
        >>> with cluster.before("Produce", do=cluster.broker(0).restart):
        ...     producer.send("orders", b"tea").result().offset
        0
        """
        if not callable(do):
            raise TypeError(f"do must be callable, not {type(do).__name__}: write do=lambda: …")
        kind = request_kind(request)
        text = call_text("before", kind.name, **selection)
        fault = self._on_requests("hold", text, kind, 1, selection)
        failures: list[BaseException] = []

        def act() -> None:
            is_true_by(float("inf"), lambda: bool(fault.fired) or not fault.is_active)
            try:
                if fault.fired:
                    _call(do)
            except BaseException as failure:
                failures.append(failure)
            finally:
                self._fault_table.withdraw(fault)

        def finish() -> None:
            if thread is not threading.current_thread():
                thread.join()
            if failures:
                raise failures[0]

        thread = threading.Thread(target=act, name="pabal-fault", daemon=True)
        fault._finish = finish
        thread.start()
        return fault

    def fill_disk(self, broker: int | None = None) -> Fault:
        """Let one broker or all answer as with a full disk: they refuse records and commits.

        Reading goes on, and so does the replication between brokers.

        Examples
        --------
        >>> with cluster.fill_disk() as fault:
        ...     sent = producer.send("orders", b"tea")
        ...     fault.wait()
        >>> sent.result().offset
        0
        """
        clients = self._clients(None, broker)
        rows = [
            {
                "api": request_kind(name).key,
                "error": error.code,
                "fails_whole_request": True,
                **clients,
            }
            for name, error in _OF_FULL_DISK.items()
        ]
        return self._table.add("fail", call_text("fill_disk", broker=broker), *rows)

    def _on_requests(
        self,
        effect: str,
        text: str,
        kind: RequestKind,
        times: int | None,
        selection: Selection,
        **fields: object,
    ) -> Fault:
        table = self._table
        row = {
            "api": kind.key,
            "selects_nodes": kind.is_of_nodes,
            "times": None if times is None else whole(times, "times", 1),
            **self._clients(selection.get("client_id"), selection.get("broker")),
            **_subjects(kind, selection),
            **fields,
        }
        start = table.file.log_end()

        def explain() -> str:
            requests, _ = read_requests(table.file, start)
            if same := [one for one in requests if one.name == kind.name]:
                shown = Requests(same[-_REQUESTS_SHOWN:])
                return (
                    f"; it selects none of the {kind.name} requests, of which the last are\n{shown}"
                )
            others = ", ".join(dict.fromkeys(requests.names)) or "no request"
            return f"; the brokers have answered {others}"

        return table.add(effect, text, row, explain=explain)


def _call(action: Callable[[], object]) -> None:
    result = action()
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("do is called in a thread of its own, so it cannot be a coroutine")


def _subjects(kind: RequestKind, selection: Selection) -> dict[str, Any]:
    """The checked fields of a fault that select by the content of a request, and ``skip``."""
    given: dict[str, Any] = {name: one for name, one in selection.items() if one is not None}
    possible = [*kind.subjects.split(), "client_id", "broker"]
    for name in given.keys() - {*possible, "skip"}:
        problem = ValueError if name in Selection.__annotations__ else TypeError
        raise problem(
            f"{kind.name} requests cannot be selected by {name}: use {', '.join(possible)}"
        )
    topic = pattern(given.get("topic"), "topic")
    if topic not in (None, "*"):
        topic_name(given["topic"].removesuffix("*") + "x" * given["topic"].endswith("*"))
    partition = given.get("partition")
    return {
        "topic": topic,
        "partition": None if partition is None else whole(partition, "partition", 0, INT32),
        "group": pattern(given.get("group"), "group"),
        "transactional_id": pattern(given.get("transactional_id"), "transactional_id"),
        "skip": whole(given.get("skip", 0), "skip"),
    }
