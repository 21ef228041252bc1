"""An inquiry in words: the recommendation, the comparison of keys, and the assumptions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal.display import percent, size_text
from pabal.explore.advising.choice import Candidate
from pabal.explore.advising.inquiry import Inquiry
from pabal.explore.advising.model import SECOND, Model, np
from pabal.explore.advising.results import Columns, key_name, wait_text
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
    pick, goal, live = inquiry.candidates[0].pick, inquiry.model.goal, inquiry.writer.data.live
    key = (
        "Keep the present key"
        if live and pick.key == live.key
        else f"Use the key {key_name(pick.key)}"
    )
    if pick.null_keys == len(inquiry.model.times):
        key = "Send records without keys,"
    grown = f", or {wait_text(pick.grown_wait)} with {goal.growth:g} times the traffic"
    return (
        f"{key} with {counted(pick.partitions, 'partition')}: at {_time(goal.work)} of work each, "
        f"records wait at most {wait_text(pick.longest_wait)}{grown * (goal.growth > 1)}, "
        f"{'within' if pick.is_enough else 'which MISSES'} the goal of "
        f"{'keeping up within ' * (not pick.is_enough)}{_time(goal.max_wait)}."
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
        f"More partitions stop helping at {count:,}, with a wait of "
        f"{wait_text(best.limit.longest_wait)}."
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
        yield from _coarseness(model)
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


def _coarseness(model: Model) -> Iterator[str]:
    """Rounded times look like bursts, and the data cannot tell which they are."""
    gaps = np.diff(model.times)
    step = int(gaps.min(where=gaps > 0, initial=model.span))
    if step >= model.goal.max_wait and not gaps.all():
        most = model.together.peak_count * step / max(step, model.window)
        needed = int(-(-most * model.goal.grown_work // step))
        yield (
            f"The times have steps of {_time(step)}, and the records of a step arrive at once. If "
            f"the times are only rounded, {counted(needed, 'partition')} may be enough."
        )
