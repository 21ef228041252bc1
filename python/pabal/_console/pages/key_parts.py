"""What the panels about keys share: the sample as a subject, links to keys, and the chart."""

from collections.abc import Mapping
from typing import NamedTuple

from pabal._base.display import size_text
from pabal._console.markup.charts import bars
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import link, muted
from pabal._console.markup.record_views import View, view_of_bytes
from pabal._console.page_request import address
from pabal._console.readings.extents import extent_of
from pabal._console.readings.key_sample import take_sample
from pabal._console.readings.key_statistics import Census, Key, census_of
from pabal._console.watch import Reading, subject
from pabal._keys.binary_numbers import KINDS, number_in
from pabal._partitioning.distribution import HOT
from pabal._protocol.partitions import TopicDescription
from pabal.tables._search.decoding import decoder_for

__all__ = ["SIZES", "Asked", "census", "key_link", "load_chart", "share_text"]

SIZES = {str(size): size for size in (1_000, 20_000, 100_000)}

_MOST_LETTERS = 40
_LONGEST_IN_ADDRESS = 500  # Bytes.
_MOST_BARS = 100
_MILLION = 1e6  # Charts count in millionths, because their axes end at whole numbers.


class Asked(NamedTuple):
    """Names a sample. Another one is taken when any of these changes."""

    topic: str
    topic_id: str
    partition_count: int
    size: int
    turn: int


@subject(every=2.0)
def census(reading: Reading, asked: Asked) -> Census:
    """The keys of a topic's newest records."""
    extent = extent_of(reading, asked.topic)
    return reading.renewed(extent, lambda: _census(reading, asked, extent.topic))


def _census(reading: Reading, asked: Asked, topic: TopicDescription) -> Census:
    sample = take_sample(reading.source, topic, asked.size)
    reading.fetched_bytes = sample.read_bytes
    # The topic may have grown while it was read.
    highest = max((one.partition for one in sample.records), default=0)
    return census_of(
        sample,
        max(asked.partition_count, highest + 1),
        decoder_for(topic.name, reading.source.registry),
    )


def share_text(share: float) -> str:
    """Return a share in percent, which is 0 only for none and 100 only for all.

    Examples
    --------
    >>> [share_text(share) for share in (0, 0.0001, 0.1234, 0.9999, 1)]
    ['0%', '0.01%', '12.3%', '>99.9%', '100%']
    """
    if share in (0, 1):
        return f"{share:.0%}"
    if share < 0.001:
        return f"{100 * share:.2g}%"
    return ">99.9%" if share > 0.999 else f"{share:.1%}"


def key_link(topic: str, key: Key) -> Child:
    """Return a link to the records of a key; to its newest if the key cannot be typed."""
    data = key.newest.key or b""
    target = address("topics", topic, "records", key.newest.partition, key.newest.offset)
    if key.decoded:  # The schema is a part of the key: with another one, it may lie elsewhere.
        line = View(key.decoded.json, "json").line(_MOST_LETTERS)
        return link(line, target), muted(f" ({key.decoded.label})")
    if key.is_usual_size and (number := number_in(data)) is not None:
        target = address("topics", topic, "records", key=number)
        return link(tag("code", str(number)), target), muted(f" ({KINDS[len(data)]})")
    text = data.decode(errors="surrogateescape")
    if 0 < len(data) <= _LONGEST_IN_ADDRESS and text.isprintable() and text == text.strip():
        target = address("topics", topic, "records", key=text)
    view = view_of_bytes(data[:_LONGEST_IN_ADDRESS])
    shown: Child = view.line(_MOST_LETTERS)
    if view.kind != "hex" and text != text.strip(" "):
        shown = '"', shown, '"'  # Otherwise the spaces at its ends would be invisible.
    has_size = view.kind == "hex" or len(text) > _MOST_LETTERS
    return link(tag("code", shown), target), has_size and muted(f" ({size_text(len(data))})")


def load_chart(title: str, loads: Mapping[int, float], at_least: float = 0) -> Element:
    """Return the share of each partition as bars, on an axis up to the share ``at_least``."""
    total, listed = sum(loads.values()), list(loads.items())
    step = -(-len(listed) // _MOST_BARS)
    if step > 1:
        title += f"; each bar is the busiest of {step}"
        groups = (listed[first : first + step] for first in range(0, len(listed), step))
        listed = [max(group, key=lambda entry: entry[1]) for group in groups]
    shares = {str(partition): _MILLION * load / total for partition, load in listed}
    mean = _MILLION / len(loads)
    hot = {name for name, share in shares.items() if share > HOT * mean}
    return bars(
        title,
        shares,
        hot=hot,
        text=lambda value: f"{100 * value / _MILLION:.3g}%",
        at_least=_MILLION * at_least,
        mark=mean,
    )
