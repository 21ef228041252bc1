"""Words an `Advice`: the recommendation, the comparison of keys, and the assumptions."""

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from pabal._base.display import percent, size_text
from pabal._base.plurals import counted
from pabal._partitioning.flow_words import pace_verdict
from pabal._partitioning.key_counts import key_text
from pabal.explore._advising.choice import Candidate
from pabal.explore._advising.hashing import Writer
from pabal.explore._advising.inquiry import Inquiry
from pabal.explore._advising.model import SECOND, Goal, np
from pabal.explore._advising.results import Columns, key_name, wait_text

_HEADINGS = ("key", "partitions", "average load", "on time", "longest wait", "remarks")
# What one consumer in Python handles with ease.
_CALLS_AT_ONCE, _CALLS_PER_SECOND = 16, 2000


class Report(NamedTuple):
    """The parts of the text, in their order. Those that do not apply are empty."""

    recommendation: str
    code: str
    hot_key: str
    table: tuple[Columns, list[Columns]]
    assumptions: tuple[str, ...]


def report_of(inquiry: Inquiry) -> Report:
    """Return all that an `Advice` says."""
    rows = [_row(inquiry, one) for one in [inquiry.keyless, *inquiry.candidates] if one]
    table, assumptions = (_HEADINGS, rows), tuple(_assumptions(inquiry))
    best = inquiry.candidates[0]
    if inquiry.obstacle:
        if inquiry.weakness_of_times:  # Each figure of the table would depend on these times.
            table = _HEADINGS, []
        refusal = f"No recommendation: {inquiry.obstacle}. {'' if inquiry.doubt else _cure(best)}"
        return Report(refusal.strip(), "", "", table, assumptions)
    if inquiry.keyless and not inquiry.writer.data.live:
        question = (
            "Which records must stay in order is your decision: name their column as order=. "
            "The table shows how many partitions each choice needs. "
            f"{_decision(inquiry, inquiry.keyless)}"
        )
        return Report(question, "", "", table, assumptions)
    recommendation = f"{_warning(inquiry)}{_decision(inquiry, best)} {_cure(best)}".strip()
    return Report(recommendation, code_of(inquiry), _hot_key(inquiry), table, assumptions)


def _warning(inquiry: Inquiry) -> str:
    """Return the first sentence of an advice that misses the goal."""
    best, others = inquiry.candidates[0], inquiry.candidates[1:]
    if best.pick.is_enough:
        return ""
    if any(option.is_enough for option in best.options) and not inquiry.model.goal.members:
        return "No option meets the goal at a sensible cost. "
    if any(other.pick.is_enough for other in others):
        return (
            "No option that keeps the order meets the goal. "
            if inquiry.order
            else (f"The key {key_name(best.pick.key)} does not meet the goal. ")
        )
    members = inquiry.model.goal.members
    group = f" with {counted(members, 'consumer', commas=True)}" if members else ""
    return f"No option meets the goal{group}. "


def _share(share: float) -> str:
    """Return a percentage that is rounded down, so that a miss does not look like the goal."""
    return f"{math.floor(round(share * 1000, 9)) / 10:g}%"


def _time(microseconds: float) -> str:
    return wait_text(microseconds / SECOND)


def _decision(inquiry: Inquiry, best: Candidate) -> str:
    pick, live = best.pick, inquiry.writer.data.live
    caveats = "; ".join(_caveats(inquiry, pick.partitions))
    if pick.null_keys == len(inquiry.model.times):
        choice = f'Send records without keys, with partitioner="{inquiry.writer.partitioner}" and'
    elif live and pick.key == live.key:
        choice = "Keep the present key with"
    elif best is inquiry.keyless:
        choice = 'If no order matters, use no key, a producer with partitioner="round_robin", and'
    elif not pick.is_enough:
        choice = f"The closest is the key {key_name(pick.key)} with"
    else:
        choice = f"Use the key {key_name(pick.key)} with"
    return (
        f"{choice} {counted(pick.partitions, 'partition')}{caveats and f' ({caveats})'}. "
        f"{_outcome(inquiry.model.goal, best)}{_group(best)}"
    )


def _caveats(inquiry: Inquiry, partitions: int) -> Iterator[str]:
    """Yield what a reader of only the first sentence must know."""
    model, live, arrivals = inquiry.model, inquiry.writer.data.live, inquiry.writer.arrivals
    if model.goal.members:
        yield f"for {counted(model.goal.members, 'consumer', commas=True)}"
    if live:
        yield f"the topic has {live.partitions:,}"
    if live and live.is_sampled:
        yield f"judging by a sample of the newest {_time(model.span)}"
    if arrivals.is_guessed:
        yield f"if {arrivals.columns[0]!r} is the time of arrival"
    if model.step:
        peak_work = model.together.peak_count * model.padded_work * model.goal.key_growth
        needed = math.ceil(peak_work / max(model.step, model.window))
        if 2 * needed < partitions:
            yield f"{needed:,} may do if the times are only rounded to {_time(model.step)}"


def _outcome(goal: Goal, best: Candidate) -> str:
    pick, growth = best.pick, f" and {goal.growth:g} times the records per key" * (goal.growth > 1)
    growth += f" and {goal.key_growth:,} times the keys" * (goal.key_growth > 1)
    capacity = "bandwidth" if best.forecast.future.transfer > goal.work else "capacity"
    queue = "consumer" if goal.members and capacity == "capacity" else "partition"
    figures = (
        f"With {_time(goal.work)} of work{growth}, {_share(pick.on_time)} of the records are "
        f"done within {_time(goal.max_wait)}, and the busiest {queue} runs at "
        f"{percent(pick.load)} of its {capacity} on average"
        f"{' and never catches up' * (pick.load > 1)}."
    )
    if not pick.is_enough:
        if lavish := _lavish(best):
            return f"{figures} That MISSES the goal, which takes {lavish:,} mostly idle consumers."
        if pick.load > 1 - goal.headroom:
            return f"{figures} That MISSES the goal of {percent(goal.headroom)} headroom."
        waits = best.forecast.future.waits(
            best.hashes_in(pick.partitions), pick.partitions, goal.grown_work
        )
        needed = _time(np.quantile(waits, goal.on_time, method="higher"))
        return f"{figures} That MISSES the goal: {100 * goal.on_time:g}% take up to {needed}."
    if not best.is_robust:
        return f"{figures} That takes luck: another hash or number can put busy keys together."
    return figures


def _lavish(best: Candidate) -> int | None:
    """Return the smallest larger number that meets the goal, if the pick misses it."""
    if best.pick.is_enough:
        return None
    larger = (best.option(count) for count in best.counts if count > best.pick.partitions)
    return next((one.partitions for one in larger if one.is_enough), None)


def _group(best: Candidate) -> str:
    """Return who falls behind after the growth, if the user has named the consumers."""
    future = best.forecast.future
    if not future.goal.members:
        return ""
    finding, figures = pace_verdict(best.group(best.pick.partitions))
    if future.goal.growth > 1 or future.goal.key_growth > 1:
        finding = f"After the growth, {finding[0].lower()}{finding[1:]}"
    return f" {finding}. {figures}"


def _cure(best: Candidate) -> str:
    """Return a remedy other than more partitions, such as concurrency, if there is one."""
    future, pick = best.forecast.future, best.pick
    if not best.is_attainable:
        return (
            "No number of partitions meets the goal, because records wait for those of their own "
            "key. Make each record cheaper, relax the goal, or keep a finer order."
        )
    if future.goal.members:
        needed = counted(max(math.ceil(future.consumers), future.goal.members + 1), "consumer")
        way = "leave out consumers= to see how many these keys need"
        return "" if pick.is_enough else f"It takes at least {needed}; {way}."
    calls = pick.partitions if best.is_robust else best.ceiling
    most = min(calls // 2, pick.partitions - 1) if pick.is_enough else calls // 2
    counts = (n for n in best.counts if max(best.fewest, calls / _CALLS_AT_ONCE) <= n <= most)
    # Concurrency shortens neither a consumer's own time for a record nor the transfer.
    goal, serial = future.goal, max(SECOND / _CALLS_PER_SECOND, future.transfer)
    highest_load = (1 - goal.headroom) * max(goal.work, future.transfer) / serial
    if not (fewer := next((n for n in counts if best.option(n).load <= highest_load), 0)):
        return ""
    return (
        "If the work is mostly waiting, as for a database, "
        f"{counted(fewer, 'partition', commas=True)} should do with "
        f"consumer.run(handle, concurrency={math.ceil(2 * calls / fewer)}), "
        "which does not reorder a key's records."
    )


def code_of(inquiry: Inquiry) -> str:
    """Return the line that creates or enlarges the topic."""
    best, writer = inquiry.candidates[0], inquiry.writer
    lavish = None if inquiry.obstacle else _lavish(best)
    count = lavish or best.pick.partitions
    if (live := writer.data.live) and best.pick.key == live.key:
        line = f"topic.add_partitions(total={count})  # first see explore.examine(topic, {count})"
        return line * (count > live.partitions)
    remark = "  # meets the goal" * bool(lavish)
    return f'cluster.create_topic("{writer.topic}", partitions={count}){remark}'


def _hot_key(inquiry: Inquiry) -> str:
    if (hot := inquiry.hot_key) is None:
        return ""
    name, after = key_text(hot.key), hot.split
    whole = "records" if inquiry.model.weights is None else "load"
    found = f"The key {name} is hot: it has {percent(hot.share)} of the {whole}."
    if inquiry.candidates[0].pick.is_enough:
        return f"{found} Its consumer keeps up, but more partitions cannot divide a key."
    gain = "would not be enough"
    if after.is_enough:
        gain = f"would meet the goal with {counted(after.partitions, 'partition')}"
    if hot.key is None:
        return (
            f"{percent(hot.share)} of the {whole} {'has' if whole == 'load' else 'have'} no key, "
            "and the producer sends many in a row to one partition. "
            f"Giving them {hot.parts} keys in turn {gain}."
        )
    return (
        f"{found} Splitting it into {name}#0 to {name}#{hot.parts - 1} {gain}. Its records would "
        f"lose their order, and totals, joins and compaction would see {hot.parts} keys."
    )


def _row(inquiry: Inquiry, candidate: Candidate) -> Columns:
    pick = candidate.pick
    return (
        key_name(pick.key),
        f"{pick.partitions:,}",
        percent(pick.load),
        _share(pick.on_time),
        wait_text(pick.grown_wait),
        "; ".join(_remarks(inquiry.writer, candidate)),
    )


def _remarks(writer: Writer, candidate: Candidate) -> Iterator[str]:
    keyed, count = candidate.keyed, len(candidate.keyed.hashes)
    if keyed.breaks_order or not keyed.repeats:
        yield "breaks the order" if keyed.breaks_order else "keeps no order"
    if not candidate.is_robust:
        yield "needs a lucky hash" if candidate.pick.is_enough else "misses the goal"
    if len(own := candidate.hot_records()):
        name = key_text(writer.key_at(keyed.columns, own[0]))
        yield f"{name} is hot ({percent(candidate.forecast.today.share_of(own))})"
    if keyed.null_count:
        yield f"{percent(keyed.null_count / count)} without a key"


def _assumptions(inquiry: Inquiry) -> Iterator[str]:
    model, writer, goal = inquiry.model, inquiry.writer, inquiry.model.goal
    yield from writer.data.notes
    yield from writer.arrivals.notes
    if model.span and not writer.arrivals.rate:
        peak = replace(model, weights=None).together.peak_count
        yield (
            f"The data has {len(model.times):,} records in {_time(model.span)}, and at its peak "
            f"{peak:,} within {_time(model.window)}."
        )
    if model.step:
        yield f"The times have steps of {_time(model.step)}, whose records arrive at once."
    yield (
        f"The goal is {100 * goal.on_time:g}% of the records (on_time=) within "
        f"{_time(goal.max_wait)} (max_wait=), with {percent(goal.headroom)} to spare (headroom=)."
    )
    kind = "busier keys and larger bursts, not more keys"
    if goal.key_growth > 1:
        kind = "more keys, each as busy as today's"
    about_table = (
        f"The table is for the time after the growth (growth=), which means {kind} (new_keys=).",
        "The load is that of the busiest consumer, averaged over all the time, pauses included.",
    )
    yield from () if inquiry.weakness_of_times else about_table
    if goal.members:
        group = counted(goal.members, "consumer", commas=True)
        yield f"The group has {group} (consumers=), with the assignor {goal.assignor} (assignor=)."
    else:
        yield "Each partition has its own consumer (consumers=)."
    yield (
        f"A consumer takes {_time(goal.work)} for each record (work=), and a partition carries up "
        f"to {size_text(round(goal.bandwidth))} a second (bandwidth=)."
    )
    if model.weights is not None:
        longest = _time(model.works(goal.work).max())
        yield f"That work is the mean. By its weight (weight=), a record takes up to {longest}."
    if not inquiry.weakness_of_times:
        flow_bytes = round(model.rate / goal.growth * model.sizes.mean())
        flow = counted(flow_bytes, "byte") if flow_bytes < 1024 else size_text(flow_bytes)
        yield f"Today's traffic is {flow} a second{' as plain JSON' * (not writer.data.live)}."
    keys = "by key_serializer" if writer.key_serializer else "as text (key_serializer=)"
    yield f"Producers hash like {writer.name} (partitioner=), and encode columns {keys}."
    if any(len(candidate.keyed.scattered) for candidate in inquiry.candidates):
        yield "Records without a key come from one producer, which chooses their partitions."
    if inquiry.keyless:
        yield (
            'The row (no key) needs a producer that spreads single records, such as "round_robin". '
            "By default, most send whole batches to one partition."
        )
    yield from inquiry.notes
