"""Tells what happened in a round that failed, in a few lines of time."""

import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal.cluster._faults.requests import TracedRequest
from pabal.cluster._faults.steps import Step

__all__ = ["event_of", "short_names", "story_of"]

_LINES_BEFORE, _LINES_AFTER = 3, 4  # The first fault, and the last one.
_MOST_LINES = 12
_LONGEST_NAME = 50
_UNNAMED = "the program"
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


def short_names(commands: Sequence[str]) -> list[str]:
    """A name for each application, without folders and the interpreter.

    Examples
    --------
    >>> short_names(["/usr/bin/python3 shop/billing.py", "ship()", "ship()"])
    ['billing.py', 'ship() #2', 'ship() #3']
    """
    lines = (re.sub(r"\S*/", "", command).partition("\n")[0] for command in commands)
    names = [re.sub(r"^python\S* (-m )?(?!-)| '.*", "", line)[:_LONGEST_NAME] for line in lines]
    return [name if names.count(name) == 1 else f"{name} #{at}" for at, name in enumerate(names, 1)]


def story_of(
    requests: Sequence[TracedRequest],
    events: Iterable[tuple[float, str]],
    error: str,
    names: Mapping[int, str],
) -> str:
    """The fetches, writes and commits around the faults, and the test's error.

    ``names`` has those of the applications by their processes.
    """
    timed = [*_lines(requests, names), *(_Line(*event, True) for event in events)]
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


def _lines(requests: Sequence[TracedRequest], names: Mapping[int, str]) -> Iterator[_Line]:
    failed: dict[int, float] = {}  # The processes whose last write has failed, and when.
    senders = Counter(name for name, _ in {(sent.name, sent.client_id) for sent in requests})
    fetched = _fetched(requests)
    for request, *retries in _with_retries(requests):
        client = f"the client {request.client_id}" if senders[request.name] > 1 else _UNNAMED
        subject = names.get(request.process, client)
        if not (line := _line(request, subject, fetched.get(id(request), ""))):
            continue
        if retries:
            seconds = retries[-1].time - request.time
            line = line._replace(text=f"{line.text} ({len(retries) + 1} times in {seconds:.1f} s)")
        if request.name == "Produce":
            failed[request.process] = line.time if request.error else math.inf
        is_commit = request.name == "OffsetCommit" and request.outcome == "ok"
        if is_commit and request.time > failed.get(request.process, math.inf):
            line = _Line(line.time, f"{line.text}, although its last write had failed", True)
        yield line


def _with_retries(requests: Sequence[TracedRequest]) -> list[list[TracedRequest]]:
    """Each request, with the later ones that got its error before one of them succeeded."""
    series: list[list[TracedRequest]] = []
    failing: dict[object, dict[object, list[TracedRequest]]] = {}
    for request in requests:
        by_error = failing.setdefault((request.process, request.name, request.topics), {})
        if not request.error:
            by_error.clear()
        if not (same := by_error.setdefault(request.error, [])):
            series.append(same)
        same.append(request)
    return series


def _fetched(requests: Sequence[TracedRequest]) -> dict[int, str]:
    """The offsets of each fetch, by its `id`. They end where the client's next fetch begins."""
    by_client: dict[object, list[TracedRequest]] = {}
    for sent in requests:
        if sent.name == "Fetch":
            by_client.setdefault((sent.process, sent.client_id, sent.broker), []).append(sent)
    texts = {}
    for fetches in by_client.values():
        positions: dict[tuple[str, int], int] = {}  # A session names only those that change.
        for fetch, following in zip(fetches, [*fetches[1:], fetches[-1]], strict=True):
            positions |= {key: at for key, at in fetch.offsets.items() if at is not None}
            ranges, starts = [], []
            for (topic, index), start in sorted(positions.items()):
                if topic in fetch.delivered:
                    starts.append(f"{topic}-{index} from offset {start}")
                    if (last := (following.offsets.get((topic, index)) or 0) - 1) >= start:
                        span = f"offsets {start} to {last}" if last > start else f"offset {start}"
                        ranges.append(f"{topic}-{index} at {span}")
            texts[id(fetch)] = ", ".join(ranges or starts or fetch.delivered)
    return texts


def _line(request: TracedRequest, subject: str, fetched: str) -> _Line | None:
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
            part = "only a part of " if request.fault == "shortened" else ""
            attempt, done = f"a fetch of {topics}", f"fetched {part}{fetched}"
        case _:
            return None
    attempt += "" if subject == _UNNAMED else f" by {subject}"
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
