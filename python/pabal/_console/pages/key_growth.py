"""What another number of partitions would do to the keys of a sample."""

from pabal._base.plurals import counted
from pabal._client.settings import PartitionerName
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import choice, field, query_form
from pabal._console.markup.parts import count_text, empty, figures, notice
from pabal._console.page_request import Visit
from pabal._console.pages.key_backlogs import at_risk
from pabal._console.pages.key_parts import Asked, census, key_link, load_chart, share_text
from pabal._console.pages.topic_parts import footnote
from pabal._console.readings.key_statistics import HASHES, Census, Rule
from pabal._console.watch import Reading, subject
from pabal._partitioning.distribution import Spread, is_hot_key
from pabal._partitioning.growth import Growth, growth_of
from pabal._partitioning.key_counts import tally

__all__ = ["what_if"]

_MOST_PARTITIONS = 100_000
_DOMINANT = 0.8  # A key with this part of the busiest partition leaves little to gain.


@subject(every=0.5)
def _growth(reading: Reading, asked: Asked, count: int, partitioner: PartitionerName) -> Growth:
    sample = reading.need(census, asked).sample

    def compute() -> Growth:
        keys = tally([one.key for one in sample.records], None, "topic")
        return growth_of(keys, asked.partition_count, count, partitioner)

    return reading.renewed(sample.time, compute)


def what_if(visit: Visit, asked: Asked, found: Census) -> Child:
    """Return the field for a number of partitions, and its effect."""
    rules = found.placement.rules
    typed = visit.query.get("partitions") or str(min(2 * asked.partition_count, _MOST_PARTITIONS))
    named = visit.query.get("partitioner") or found.placement.likeliest
    hashes: dict[str, str] = {name: text[0] for name, text in HASHES.items()}
    question = query_form(
        "Show",
        visit.here(),
        field("Partitions", "partitions", typed, type="number", min=1, max=_MOST_PARTITIONS),
        choice("Partitioner", "partitioner", hashes, named),
    )
    if not (typed.isdecimal() and len(typed) < 10 and 1 <= int(typed) <= _MOST_PARTITIONS):
        problem = f"Partitions must be a whole number from 1 to {_MOST_PARTITIONS:,}."
        return question, notice("bad", problem)
    if int(typed) < asked.partition_count:
        problem = f"A topic cannot lose partitions, and this one has {asked.partition_count:,}."
        return question, notice("bad", problem)
    if named not in HASHES:
        return question, notice("bad", f"The partitioner must be one of {', '.join(HASHES)}.")
    partitioner = next(filter(named.__eq__, HASHES))  # The same, with its type.
    seen = visit.peek(_growth, asked, int(typed), partitioner)
    if seen.value is None:
        return question, notice("bad", str(seen.error)) if seen.error else empty("Computing…")
    is_as_now = asked.partition_count == 1 or rules == ((partitioner, asked.partition_count),)
    return [
        question,
        notice("warn", "The sample lacks partitions, so these figures leave out their keys.")
        if found.sample.unread
        else _verdict(asked, found, seen.value),
        _effect(seen.value),
        int(typed) > asked.partition_count and at_risk(visit, asked, Rule(partitioner, int(typed))),
        not is_as_now
        and footnote(
            f"Both charts assume that all producers use {HASHES[partitioner][0]}. "
            "The records in the sample lie differently."
        ),
    ]


def _busiest(spread: Spread) -> float:
    return spread.skew / spread.partitions


def _effect(growth: Growth) -> Child:
    before, after = growth.before, growth.after
    shown = {
        "Keys that move": share_text(growth.moved_keys_share),
        "Their records": share_text(growth.moved_records_share),
        "Busiest partition": f"{share_text(_busiest(before))} → {share_text(_busiest(after))}",
        "Skew": f"{before.skew:.2f} → {after.skew:.2f}",
        "Idle partitions": f"{count_text(before.idle)} → {count_text(after.idle)}",
    }
    charts = (
        load_chart(
            f"{when}, with {counted(one.partitions, 'partition', commas=True)}",
            {at: count + one.scattered / one.partitions for at, count in enumerate(one.counts)},
            max(_busiest(before), _busiest(after)),
        )
        for when, one in (("Before", before), ("After", after))
    )
    return figures(shown), tag("div", charts, class_="charts")


def _verdict(asked: Asked, found: Census, growth: Growth) -> Child:
    hottest = found.keys[0]
    floor = hottest.record_count / found.total
    before, after = _busiest(growth.before), _busiest(growth.after)
    key = (
        "the key ",
        key_link(asked.topic, hottest),
        f" alone has {share_text(floor)} of the records",
    )
    moves = bool(growth.moved) and (
        " A key that moves loses its order: its old records stay where they are."
    )
    if growth.after.partitions <= growth.before.partitions:
        return None
    if hottest.record_count > 1 and floor >= _DOMINANT * before:
        return notice(
            "warn",
            f"More partitions {'cannot help' if floor >= before - 1e-9 else 'can hardly help'}: ",
            key,
            ", and a key stays in one partition. Choose a finer key instead.",
        )
    if after >= before - 1e-9:
        text = "This number does not relieve the busiest partition; another one may."
        return notice("warn", text, moves)
    limit = is_hot_key(hottest.record_count, found.total, growth.after.partitions)
    return notice(
        "info",
        f"The busiest partition would get {share_text(1 - after / before)} fewer records.",
        limit and [" The load stays uneven: ", key, "."],
        moves,
    )
