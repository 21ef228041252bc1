"""Faults that disturb single requests. `pabal.Cluster` documents them under the same names."""

import inspect
import math
from collections.abc import Callable
from typing import Any, TypedDict, Unpack

from pabal import errors
from pabal._base.arguments import INT32, BrokerId, GroupName, TopicName, flag, topic_name, whole
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import is_true_by
from pabal.cluster._faults.background import Background
from pabal.cluster._faults.catalog import (
    ErrorChoice,
    RequestKind,
    error_of,
    request_kind,
    short_name,
)
from pabal.cluster._faults.fault import Fault, call_text
from pabal.cluster._faults.requests import Requests, read_requests, trace_requests
from pabal.cluster._faults.target import FaultTarget, client_fields, pattern

__all__ = [
    "Selection",
    "after",
    "before",
    "delay_response",
    "fail",
    "fill_disk",
    "lose_response",
    "shorten_fetches",
]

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
_UNTIL_THE_END = 1e9  # Seconds of a delay that only the end of its fault ends.


class Selection(TypedDict, total=False):
    """The arguments that select requests; see `pabal.Cluster.fail`."""

    topic: TopicName | None
    partition: int | None
    group: GroupName | None
    transactional_id: str | None
    client_id: str | None
    broker: BrokerId | None
    skip: int | None
    from_records: bool | None


def fail(
    target: FaultTarget,
    request: str,
    error: ErrorChoice,
    times: int | None = None,
    carried_out: bool | None = None,
    **selection: Unpack[Selection],
) -> Fault:
    """Answer requests with an error, in the fields in which a real broker gives it."""
    kind = request_kind(request)
    chosen, is_whole = error_of(kind, error)
    by_default = kind.name == "Produce" and chosen in _AFTER_APPEND
    effect = {
        "error": chosen.code,
        "fails_whole_request": is_whole,
        "is_carried_out": by_default if carried_out is None else flag(carried_out, "carried_out"),
    }
    options = {"error": short_name(chosen), "times": times, "carried_out": carried_out}
    text = call_text("fail", kind.name, **options, **selection)
    return _on_requests(target, "fail", text, kind, times, selection, **effect)


def lose_response(
    target: FaultTarget, request: str, times: int | None = 1, **selection: Unpack[Selection]
) -> Fault:
    """Carry requests out, and then close their connection instead of answering."""
    kind = request_kind(request)
    text = call_text("lose_response", kind.name, times=times, **selection)
    return _on_requests(target, "lose_response", text, kind, times, selection)


def delay_response(
    target: FaultTarget,
    request: str,
    duration: Duration,
    times: int | None = None,
    **selection: Unpack[Selection],
) -> Fault:
    """Carry requests out, and answer ``duration`` seconds later, or when the fault ends."""
    kind, delay = request_kind(request), seconds(duration, "duration")
    text = call_text("delay_response", kind.name, delay, times=times, **selection)
    return _on_requests(target, "delay_response", text, kind, times, selection, delay=delay)


def shorten_fetches(
    target: FaultTarget, records: int, times: int | None = None, **selection: Unpack[Selection]
) -> Fault:
    """Answer each Fetch with at most this many records of a partition, even of one batch."""
    most = whole(records, "records", 0, INT32)
    text = call_text("shorten_fetches", most, times=times, **selection)
    return _on_requests(
        target, "shorten_fetch", text, request_kind("Fetch"), times, selection, records=most
    )


def before(
    target: FaultTarget, request: str, do: Callable[[], object], **selection: Unpack[Selection]
) -> Fault:
    """Hold the next such request, call ``do`` in another thread, and let the request go on."""
    _check_action(do)
    kind = request_kind(request)
    text = call_text("before", kind.name, **selection)
    return _acting(target, _on_requests(target, "hold", text, kind, 1, selection), do)


def after(
    target: FaultTarget, request: str, do: Callable[[], object], **selection: Unpack[Selection]
) -> Fault:
    """Carry the next such request out, call ``do`` in another thread, and then answer."""
    _check_action(do)
    kind, file = request_kind(request), target.fault_table.file
    text, start = call_text("after", kind.name, **selection), file.log_end()
    fault = _on_requests(target, "delay_response", text, kind, 1, selection, delay=_UNTIL_THE_END)

    def is_carried_out() -> bool:
        # A fault fires when the request arrives, and the log has it once it is handled.
        requests, _ = trace_requests(file, start, with_waiting=bool(selection.get("from_records")))
        same = [one for one in requests if one.name == kind.name]
        return any(one.fault for one in same[selection.get("skip") or 0 :])

    def act() -> object:
        is_true_by(math.inf, lambda: is_carried_out() or not fault.is_active)
        return do()

    return _acting(target, fault, act)


def _check_action(do: object) -> None:
    if not callable(do):
        raise TypeError(f"do must be callable, not {type(do).__name__}: write do=lambda: …")


def _acting(target: FaultTarget, fault: Fault, do: Callable[[], object]) -> Fault:
    """Call ``do`` when a fault fires, and then release what the fault holds."""

    def act() -> None:
        fault._wait_for_hit()
        try:
            if fault._hits:
                _call(do)
        finally:
            target.fault_table.withdraw(fault)

    fault._action = Background(act)
    return fault


def fill_disk(target: FaultTarget, broker: BrokerId | None = None) -> Fault:
    """Let one broker or all answer as with a full disk: they refuse records and commits."""
    clients = client_fields(target, None, broker)
    rows = [
        {
            "api": request_kind(name).key,
            "error": error.code,
            "fails_whole_request": True,
            **clients,
        }
        for name, error in _OF_FULL_DISK.items()
    ]
    return target.fault_table.add("fail", call_text("fill_disk", broker=broker), *rows)


def _on_requests(
    target: FaultTarget,
    effect: str,
    text: str,
    kind: RequestKind,
    times: int | None,
    selection: Selection,
    **fields: object,
) -> Fault:
    table = target.fault_table
    row = {
        "api": kind.key,
        "selects_nodes": kind.is_of_nodes,
        "times": None if times is None else whole(times, "times", 1),
        **client_fields(target, selection.get("client_id"), selection.get("broker")),
        **_subjects(kind, selection),
        **fields,
    }
    if row["from_records"] and effect in ("fail", "hold") and not row["skip"]:
        raise ValueError(
            f"{text} cannot hit the first fetch with records, which is known only once it is "
            "handled: pass skip=1 for the next one, or use after()"
        )
    start = table.file.log_end()

    def explain() -> str:
        requests, _ = read_requests(table.file, start)
        if same := [one for one in requests if one.name == kind.name]:
            shown = Requests(same[-_REQUESTS_SHOWN:])
            return f"; it selects none of the {kind.name} requests, of which the last are\n{shown}"
        others = ", ".join(dict.fromkeys(requests.names)) or "no request"
        return f"; the brokers have answered {others}"

    fault = table.add(effect, text, row, explain=explain)
    if times is not None:
        fault._expect_hit()
    return fault


def _call(action: Callable[[], object]) -> None:
    result = action()
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("do is called in a thread of its own, so it cannot be a coroutine")


def _subjects(kind: RequestKind, selection: Selection) -> dict[str, Any]:
    """The checked fields of a fault that select by the content of a request, and ``skip``."""
    given: dict[str, Any] = {name: one for name, one in selection.items() if one is not None}
    possible = [*kind.subjects.split(), "client_id", "broker"]
    possible += ["from_records"] if kind.name == "Fetch" else []
    for name in given.keys() - {*possible, "skip"}:
        problem = ValueError if name in Selection.__annotations__ else TypeError
        raise problem(
            f"{kind.name} requests cannot be selected by {name}: use {', '.join(possible)}"
        )
    topic = pattern(given.get("topic"), "topic")
    if topic and topic != "*":
        topic_name(topic.removesuffix("*") + "x" * topic.endswith("*"))
    partition = given.get("partition")
    return {
        "topic": topic,
        "partition": None if partition is None else whole(partition, "partition", 0, INT32),
        "group": pattern(given.get("group"), "group"),
        "transactional_id": pattern(given.get("transactional_id"), "transactional_id"),
        "skip": whole(given.get("skip", 0), "skip"),
        "from_records": flag(given.get("from_records", False), "from_records"),
    }
