"""Tells what happened in a round that failed, in a few lines of time."""

from __future__ import annotations

import math
from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal.faults.requests import TracedRequest
from pabal.faults.steps import Step

__all__ = ["event_of", "story_of"]

_LINES_BEFORE, _LINES_AFTER = 3, 4  # The first fault, and the last one.
_MOST_LINES = 12
_ACTIONS = {
    "expel": "the members of {} were removed from their group",
    "rebalance": "the group {} began to rebalance",
    "disconnect": "the connections were reset",
    "cut_clients": "the network went down for {end_after} s",
    "crash_leader": "the leader of {} crashed before its followers had its newest records",
    "move_leader": "the leader of {} moved",
    "move_coordinator": "the coordinator moved",
    "time_out_transaction": "the transaction timed out",
    "fence": "the producer was fenced",
}


class _Line(NamedTuple):
    time: float
    text: str
    is_fault: bool


def event_of(action: Step) -> str:
    """What an action does to a cluster; empty if it sets a fault, or concerns an application."""
    return _ACTIONS.get(action.method, "").format(*action.arguments, **dict(action.options))


def story_of(
    requests: Sequence[TracedRequest],
    events: Iterable[tuple[float, str]],
    error: str,
    second: Container[int],
) -> str:
    """The fetches, writes and commits around the faults, and the test's error.

    ``second`` has the processes of a second instance.
    """
    timed = [*_lines(requests, second), *(_Line(*event, True) for event in events)]
    lines = []
    for text, same in groupby(sorted(timed), key=lambda line: line.text):
        first, *repeats = same
        lines.append(first._replace(text=f"{text} ({len(repeats) + 1} times)" if repeats else text))
    faults = [index for index, line in enumerate(lines) if line.is_fault] or [0]
    around = lines[max(0, faults[0] - _LINES_BEFORE) : faults[-1] + 1 + _LINES_AFTER]
    # Faults stay, and what lies nearest to them.
    kept = sorted(around, key=lambda line: min(abs(line.time - lines[at].time) for at in faults))
    shown: list[str] = []
    for is_kept, run in groupby(lines, key=kept[:_MOST_LINES].__contains__):
        texts = [f"{line.time - lines[0].time:6.2f} s  {line.text}" for line in run]
        shown += texts if is_kept or len(texts) == 1 else [f"{'':10}({len(texts)} more)"]
    return "\n".join(["What happened:", *shown, f"{'then':>8}  the test failed: {error}"])


def _lines(requests: Sequence[TracedRequest], second: Container[int]) -> Iterator[_Line]:
    failed: dict[int, float] = {}  # The processes whose last write has failed, and when.
    for request in requests:
        if not (line := _line(request, request.process in second)):
            continue
        if request.name == "Produce":
            failed[request.process] = line.time if request.error else math.inf
        is_commit = request.name == "OffsetCommit" and request.outcome == "ok"
        if is_commit and request.time > failed.get(request.process, math.inf):
            line = _Line(line.time, f"{line.text}, although its last write had failed", True)
        yield line


def _line(request: TracedRequest, is_second: bool) -> _Line | None:
    positions = ", ".join(
        f"{topic}-{index}{'' if offset is None else f' at offset {offset}'}"
        for (topic, index), offset in request.offsets.items()
    )
    topics, records = ", ".join(request.topics), counted(request.records, "record")
    match request.name:
        case "Produce":
            attempt, done = f"a write of {records} to {topics}", f"wrote {records} to {positions}"
        case "OffsetCommit":
            attempt, done = f"the commit of {positions}", f"committed {positions}"
        case "TxnOffsetCommit":
            attempt, done = f"the commit of {positions}", f"added {positions} to its transaction"
        case "EndTxn":
            attempt = "the end of the transaction"
            done = f"{'aborted' if request.aborts else 'committed'} its transaction"
        case "Fetch" if request.delivered or request.fault == "failed":
            part = "only a part of the records" if request.fault == "shortened" else "records"
            attempt, done = (
                f"a fetch of {topics}",
                f"fetched {part} of {', '.join(request.delivered)}",
            )
        case _:
            return None
    subject = "the second instance" if is_second else "the program"
    attempt += f" by {subject}" if is_second else ""
    if request.fault == "dropped":
        return _Line(request.time, f"{attempt} was sent, but never arrived", True)
    time = request.time + request.duration
    if request.error:
        return _Line(time, f"{attempt} was answered with {request.outcome}", True)
    remarks = {
        "response lost": ", but got no response",
        "response delayed": "; the response was held",
    }
    remark = remarks.get(request.fault or "", "")
    return _Line(time, f"{subject} {done}{remark}", bool(remark))
