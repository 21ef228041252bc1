"""Whether each key lies in one partition, and which partitioner explains where the keys are."""

from pabal._base.display import percent
from pabal._base.plurals import counted
from pabal._client.settings import PartitionerName
from pabal._console.markup.charts import meter
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import count_text, link, muted, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.key_parts import Asked, key_link, share_text
from pabal._console.pages.settings import is_compacted
from pabal._console.pages.topic_parts import footnote
from pabal._console.readings.key_statistics import HASHES, Census, Key

__all__ = ["order", "split_keys"]

_MOST_KEYS = 5
_MOST_PLACES = 6


def order(visit: Visit, asked: Asked, found: Census) -> Child:
    """Return whether the keys keep their order, and why."""
    if split := found.split_keys:
        share = share_text(sum(key.record_count for key in split) / found.total)
        verdict = notice(
            "warn",
            f"{counted(len(split), 'key lies', 'keys lie', commas=True)} in several partitions, "
            f"with {share} of the records. A consumer can get a newer record of such a key before "
            "an older one.",
        )
    elif found.sample.way == "all" and not found.sample.unread:
        verdict = notice("good", "Each key lies in one partition, so it is read in order.")
    else:
        verdict = notice("good", "In the sample, each key lies in one partition and so in order.")

    place_count = len(found.keys) + sum(len(key.partitions) - 1 for key in split)
    chance = place_count / len(found.keys) / asked.partition_count

    def fit(name: PartitionerName) -> Child:
        return share_text(found.fits[name]), meter(found.fits[name])

    columns: list[Column[PartitionerName]] = [
        Column("Partitioner", cell=lambda name: HASHES[name][0]),
        Column("Keys that fit", cell=fit, is_number=True),
    ]
    return [
        verdict,
        tag("p", found.placement.cause(asked.partition_count)),
        asked.partition_count > 1
        and [
            table(visit, "partitioners", HASHES, columns, if_empty=None),
            footnote(
                f"By chance, about {percent(chance)} fit. ",
                " ".join(f"{name} is {clients}." for name, clients in HASHES.values()),
            ),
        ],
    ]


def split_keys(visit: Visit, asked: Asked, found: Census) -> Child:
    """Return the most frequent keys that lie in several partitions."""

    def places(key: Key) -> Child:
        listed = sorted(key.partitions.items())
        links = (
            tag(
                "span",
                link(one, address("topics", asked.topic, "records", partition=one)),
                muted(f" ({count:,})"),
            )
            for one, count in listed[:_MOST_PLACES]
        )
        more = len(listed) > _MOST_PLACES and muted(f"and {len(listed) - _MOST_PLACES:,} more")
        return tag("div", links, more, class_="row")

    def newest(key: Key) -> Child:
        partition, offset = key.newest.partition, key.newest.offset
        target = address("topics", asked.topic, "records", partition, offset)
        return link(f"partition {partition}, offset {offset:,}", target)

    columns: list[Column[Key]] = [
        Column("Key", cell=lambda key: key_link(asked.topic, key)),
        Column("Partitions (records)", cell=places),
        Column("Newest record", cell=newest),
        Column("Records", cell=lambda key: count_text(key.record_count), is_number=True),
    ]
    rest = len(found.split_keys) - _MOST_KEYS
    shown = table(visit, "split keys", found.split_keys[:_MOST_KEYS], columns, if_empty=None)
    return [
        is_compacted(visit, asked.topic)
        and notice(
            "warn", "Compaction keeps a value in each partition, and a tombstone deletes only one."
        ),
        tag("div", shown, class_="unbroken"),
        rest > 0 and footnote(f"And {rest:,} more."),
    ]
