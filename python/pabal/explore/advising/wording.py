"""An inquiry in words: the recommendation, the comparison of keys, and the assumptions."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal.display import percent, size_text
from pabal.explore.advising.choice import Candidate
from pabal.explore.advising.inquiry import Inquiry
from pabal.explore.advising.model import SECOND, Model
from pabal.explore.advising.results import Columns, Option, key_name, wait_text
from pabal.partitioning.key_counts import key_text


class Report(NamedTuple):
    """The parts of the text, in their order. Those that do not apply are empty."""

    recommendation: str
    code: str
    hot_key: str
    table: tuple[Columns, list[Columns]]
    assumptions: tuple[str, ...]


def report_of(inquiry: Inquiry) -> Report:
    """Return all that an `Advice` says."""
    headings = (
        "key",
        "partitions",
        "busy",
        "at peak",
        "backlog",
        "wait",
        "grown",
        "largest",
        "nulls",
        "order",
        "hot key",
    )
    table = headings, [_row(inquiry, candidate) for candidate in inquiry.candidates]
    assumptions = tuple(_assumptions(inquiry))
    if inquiry.obstacle:
        return Report(f"No recommendation: {inquiry.obstacle}.", "", "", table, assumptions)
    recommendation = f"{_decision(inquiry)} {_limit(inquiry)}"
    return Report(recommendation, _code(inquiry), _hot_key(inquiry), table, assumptions)


def _time(microseconds: float) -> str:
    return wait_text(microseconds / SECOND)


def _decision(inquiry: Inquiry) -> str:
    pick, live = inquiry.candidates[0].pick, inquiry.writer.data.live
    key = (
        "Keep the present key"
        if live and pick.key == live.key
        else f"Use the key {key_name(pick.key)}"
    )
    if pick.null_keys == len(inquiry.model.times):
        key = "Send records without keys,"
    caveats = "; ".join(_caveats(inquiry))
    return (
        f"{key} with {counted(pick.partitions, 'partition')}{caveats and f' ({caveats})'}: "
        f"at {_time(inquiry.model.goal.work)} of work each, {_outcome(inquiry.model, pick)}."
    )


def _caveats(inquiry: Inquiry) -> Iterator[str]:
    """Yield what a reader of only the first sentence must know."""
    model, live, arrivals = inquiry.model, inquiry.writer.data.live, inquiry.writer.arrivals
    if live:
        yield f"the topic has {live.partitions:,}"
    if live and live.is_sampled:
        yield f"judging by a sample of the newest {_time(model.span)}"
    if arrivals.is_guessed:
        yield f"if {arrivals.column!r} is the time of arrival"
    if model.step:
        needed = math.ceil(
            model.together.peak_count * model.goal.grown_work / max(model.step, model.window)
        )
        if 2 * needed < inquiry.candidates[0].pick.partitions:
            yield f"{needed:,} may do if the times are only rounded to {_time(model.step)}"


def _outcome(model: Model, pick: Option) -> str:
    goal = model.goal
    grown = f" with {goal.growth:g} times the traffic" * (goal.growth > 1)
    load = len(model.times) / pick.busy_on_backlog * goal.grown_work / max(model.duration, 1)
    if load > 1 and not pick.is_enough:
        return (
            f"that MISSES the goal, since{grown} one consumer gets {load:.0%} of what it can do, "
            "and never catches up"
        )
    return (
        f"records wait at most {wait_text(pick.longest_wait)}"
        f"{grown and f', or {wait_text(pick.grown_wait)}{grown}'}, "
        f"{'within' if pick.is_enough else 'which MISSES'} the goal of {_time(goal.max_wait)}"
    )


def _limit(inquiry: Inquiry) -> str:
    best = inquiry.candidates[0]
    count = best.limit.partitions
    if hot := inquiry.hot_key:
        cause = (
            "the records without a key" if hot.key is None else f"the hot key {key_text(hot.key)}"
        )
        return f"More partitions stop helping at {count:,}, because of {cause}."
    if best.limit is best.options[-1]:
        return f"No limit showed up to {counted(count, 'partition')}, the most that were tried."
    return (
        f"More partitions stop helping at {count:,}, with a grown wait of "
        f"{wait_text(best.limit.grown_wait)}."
    )


def _code(inquiry: Inquiry) -> str:
    pick, writer = inquiry.candidates[0].pick, inquiry.writer
    if (live := writer.data.live) and pick.key == live.key:
        count = pick.partitions
        line = f"topic.add_partitions(total={count})  # first see explore.examine(topic, {count})"
        return line * (count > live.partitions)
    return f'cluster.create_topic("{writer.topic}", partitions={pick.partitions})'


def _hot_key(inquiry: Inquiry) -> str:
    if (hot := inquiry.hot_key) is None:
        return ""
    name, after = key_text(hot.key), hot.split
    before = inquiry.candidates[0].limit.grown_wait
    gain = "would not shorten the longest wait, because other keys are as hot"
    if after.grown_wait < before:
        gain = (
            f"would cut the grown wait from {wait_text(before)} to {wait_text(after.grown_wait)}, "
            f"with {counted(after.partitions, 'partition')}"
        )
    if hot.key is None:
        return (
            f"{percent(hot.share)} of the records have no key, and the producer sends many "
            "in a row "
            f"to one partition. Giving them {hot.parts} keys in turn {gain}. They have no "
            "order to lose."
        )
    return (
        f"The key {name} has {percent(hot.share)} of the records. Splitting it into {name}#0 to "
        f"{name}#{hot.parts - 1} {gain}. Its records would lose their order, and totals, joins and "
        f"compaction would see {hot.parts} keys."
    )


def _row(inquiry: Inquiry, candidate: Candidate) -> Columns:
    pick, heat = candidate.pick, candidate.heat
    return (
        key_name(pick.key),
        f"{pick.partitions:,}",
        *(f"{busy:.1f}" for busy in (pick.busy, pick.busy_at_peak, pick.busy_on_backlog)),
        wait_text(pick.longest_wait),
        wait_text(pick.grown_wait) + " ✗" * (not pick.is_enough),
        size_text(pick.largest_bytes),
        percent(pick.null_keys / len(inquiry.model.times)),
        pick.order,
        key_text(inquiry.writer.key_at(candidate.keyed.columns, heat.record)) if heat else "",
    )


def _assumptions(inquiry: Inquiry) -> Iterator[str]:
    model, writer = inquiry.model, inquiry.writer
    yield from writer.data.notes
    yield from writer.arrivals.notes
    if model.span:
        yield (
            f"The data has {len(model.times):,} records in {_time(model.span)}, and at its peak "
            f"{model.together.peak_count:,} within {_time(model.window)}."
        )
    if model.step:
        yield f"The times have steps of {_time(model.step)}, whose records arrive at once."
    yield (
        f"Each partition has its own consumer, which takes {_time(model.goal.work)} for each "
        "record (work=). Growth multiplies the records of each key (growth=)."
    )
    keys = "by key_serializer" if writer.key_serializer else "as text (key_serializer=)"
    yield f"Producers hash like {writer.partitioner} (partitioner=), and encode columns {keys}."
    if not writer.data.live:
        yield "Sizes are estimates for JSON without compression."
    if any(len(candidate.keyed.scattered) for candidate in inquiry.candidates):
        yield "Records without a key come from one producer, which chooses their partitions."
    if inquiry.order is None:
        yield (
            "No order is required. If some records must stay in order, name their column (order=)."
        )
    yield from inquiry.notes
