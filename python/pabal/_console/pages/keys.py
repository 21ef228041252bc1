"""A topic's keys: the sample, the skew and the hot keys."""

from pabal._base.display import size_text
from pabal._base.plurals import counted
from pabal._console.markup.charts import meter
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import choice, query_form
from pabal._console.markup.parts import count_text, empty, facts, figures, notice, time_text
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit
from pabal._console.pages.frame import Page
from pabal._console.pages.key_growth import what_if
from pabal._console.pages.key_order import order, split_keys
from pabal._console.pages.key_parts import SIZES, Asked, census, key_link, load_chart, share_text
from pabal._console.pages.settings import is_compacted
from pabal._console.pages.topic_parts import footnote, numbers_text, of_topic, reasons
from pabal._console.readings.key_sample import MOST_BYTES
from pabal._console.readings.key_statistics import MOST_KEYS, Census, Key
from pabal._partitioning.distribution import HOT, is_hot_key
from pabal._protocol.partitions import TopicDescription

__all__ = ["ROUTES"]

_FEWEST_PER_PARTITION = 30  # With fewer records, chance alone gives a skew of about 1.3.


def keys(visit: Visit, topic: str) -> Page:
    """Return the keys tab of a topic."""
    return of_topic(visit, topic, lambda described: _panels(visit, described))


def _panels(visit: Visit, topic: TopicDescription) -> Child:
    size = visit.query.get("sample", "")
    turn = visit.query.get("turn", "")[:9]
    asked = Asked(
        topic.name,
        topic.id,
        len(topic.partitions),
        SIZES.get(size, SIZES["20000"]),
        int(turn) if turn.isdecimal() else 0,
    )
    found = visit.peek(census, asked).value
    unknown_size = bool(size) and size not in SIZES
    top = [
        visit.panel("Load", lambda: _load(visit.get(census, asked)), kind="main"),
        visit.panel("Sample", lambda: _sample(visit, asked, found, unknown_size), kind="side"),
    ]
    if not found or not found.keys:
        return top
    return [
        top,
        visit.panel("Hot keys", lambda: _hot_keys(visit, asked, found), kind="main"),
        visit.panel("Order", lambda: order(visit, asked, found), kind="side"),
        bool(found.split_keys)
        and visit.panel("Keys in several partitions", lambda: split_keys(visit, asked, found)),
        visit.panel("What if it had more partitions?", lambda: what_if(visit, asked, found)),
    ]


def _load(found: Census) -> Child:
    unread = reasons("partition", found.sample.unread, "The sample lacks")
    if not found.total:
        return unread or empty("The topic has no records, so there are no keys to show.")
    busiest = max(found.loads.values())
    is_thin = found.sample.way != "all" and found.total < _FEWEST_PER_PARTITION * len(found.loads)
    shown = {
        "Skew": f"{busiest * len(found.loads) / found.total:.2f}",
        "Busiest partition": share_text(busiest / found.total),
        "Idle partitions": count_text(list(found.loads.values()).count(0)),
        "Keys": count_text(len(found.keys)),
        "Records without key": count_text(found.keyless_count),
    }
    return [
        unread,
        figures(shown),
        load_chart("Share of the records by partition", found.loads),
        footnote(
            "Skew is the busiest partition divided by the mean, the dashed line; 1 is even. "
            f"Orange is over {HOT} times the mean.",
            found.keyless_count > 0
            and " Producers spread records without key as they like, so those have no order.",
        ),
        is_thin and notice("warn", "With so few records per partition, the skew may be chance."),
    ]


def _sample(visit: Visit, asked: Asked, found: Census | None, unknown_size: bool) -> Child:
    sizes = {text: f"{size:,} records" for text, size in SIZES.items()}
    again = query_form(
        "Sample again",
        visit.here(turn=asked.turn + 1),
        choice("Size", "sample", sizes, str(asked.size)),
    )
    return [
        unknown_size and notice("warn", f"That size is not offered; this is {asked.size:,}."),
        _method(found) if found and found.total else None,
        is_compacted(visit, asked.topic)
        and tag("p", "The topic is compacted, so keys may have been written more often than this."),
        again,
    ]


def _method(found: Census) -> Child:
    records = tag("b", counted(found.total, "record", commas=True))
    ways: dict[str, Child] = {
        "all": ["All ", records, " of the partitions that answer" if found.sample.unread else ""],
        "time": [
            "The newest ",
            records,
            " by timestamp. All partitions cover the same period, so busy ones give more",
        ],
        "offsets": [
            records,
            ": the same share of each partition's offsets, from its end. The timestamps are equal"
            " or out of order, so the load is that of the whole log, not of its last period",
        ],
    }
    times = [time_text(one / 1000) for one in found.period or ()]
    return [
        tag("p", ways[found.sample.way], "."),
        found.sample.is_cut_by_size
        and tag("p", f"The records are large, and a sample ends at {size_text(MOST_BYTES)}."),
        facts(
            dict(
                zip(("Sampled", "From", "To"), [time_text(found.sample.time), *times], strict=False)
            )
        ),
        footnote("Tombstones and records of aborted transactions count too."),
    ]


def _hot_keys(visit: Visit, asked: Asked, found: Census) -> Child:
    top, rest = found.keys[:MOST_KEYS], found.keys[MOST_KEYS:]
    scale = max(top[0].record_count / found.total, 1 / asked.partition_count)

    def is_hot(key: Key) -> bool:
        return is_hot_key(key.record_count, found.total, asked.partition_count)

    def share(key: Key) -> Child:
        part = key.record_count / found.total
        return share_text(part), meter(part / scale, "warn" if is_hot(key) else "info")

    columns: list[Column[Key]] = [
        Column("Key", cell=lambda key: key_link(asked.topic, key)),
        Column("Records", cell=lambda key: count_text(key.record_count), is_number=True),
        Column("Share", cell=share, is_number=True),
        Column("Partition", cell=lambda key: numbers_text(sorted(key.partitions)), is_number=True),
    ]
    others = share_text(sum(key.record_count for key in rest) / found.total)
    return [
        top[0].record_count == 1 and tag("p", "No key occurs twice in the sample."),
        _crowding(asked, found),
        tag(
            "div", table(visit, "hot keys", top, columns, if_empty=None), class_="unbroken hot-keys"
        ),
        footnote(
            bool(rest) and f"{counted(len(rest), 'more key', commas=True)}: {others} in all. ",
            "An orange key is hot: it has more than a partition's even share, or over 25%."
            if is_hot(top[0])
            else "No key is hot; these are the most frequent.",
        ),
    ]


def _crowding(asked: Asked, found: Census) -> Child:
    """Names the keys that make the busiest partition busy."""
    partition, load = max(found.loads.items(), key=lambda entry: entry[1])
    hot = [key for key in found.keys[:MOST_KEYS] if partition in key.partitions][:3]
    part = sum(key.partitions[partition] for key in hot) / load
    if part < 0.5 or load * len(found.loads) <= HOT * found.total:
        return None
    names = [(at > 0 and ", ", key_link(asked.topic, key)) for at, key in enumerate(hot)]
    start = f"Partition {partition} is the busiest, and {share_text(part)} of its records have the "
    return tag("p", start, "keys " if hot[1:] else "key ", names, ".")


ROUTES = {"topics/{topic}/keys": keys}
