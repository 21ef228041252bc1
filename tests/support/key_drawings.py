"""Reads the drawing of keys back: its rows, their labels, and the lengths of their parts."""

import re
from typing import NamedTuple
from xml.etree import ElementTree


class Part(NamedTuple):
    name: str
    share: str
    x: float
    width: float
    color: str
    is_hatched: bool
    move: str


class Row(NamedTuple):
    partition: int
    records: str
    parts: list[Part]
    texts: list[str]  # The visible labels.


def tree_of(drawing):
    return ElementTree.fromstring(drawing) if isinstance(drawing, str) else drawing


def rows_of(drawing):
    rows = []
    for group in tree_of(drawing).findall(".//{*}g[@class='partition']"):
        partition, records, *texts = (text.text for text in group.findall("{*}text"))
        rows.append(Row(int(partition), records, list(map(_part, group.findall("{*}g"))), texts))
    return rows


def _part(group):
    title, shape, *hatching = group
    name, _, share = title.text.rpartition(": ")
    name, move = re.fullmatch(r"(.*?)(?: ([→←] \d+))?", name).groups("")
    x, width = float(shape.get("x")), float(shape.get("width"))
    return Part(name, share, x, width, shape.get("fill"), bool(hatching), move)


def words_of(drawing):
    texts = tree_of(drawing).findall(".//{*}text")
    return " ".join(" ".join(text.itertext()) for text in texts)


def is_rounded(text, share):
    """Whether a drawn percentage is this share, as far as its digits tell."""
    sign, number = re.match(r"([<>]?)([\d.]+)%", text).groups()
    if sign:
        return 100 * share < float(number) if sign == "<" else 100 * share > float(number)
    return abs(100 * share - float(number)) <= 0.5001 * 10 ** -len(number.partition(".")[2])


def check_exact(drawing, records, rows=None, scattered=0):
    """Compares each count, share and length with a Counter of (partition, key's name)."""
    rows, total = rows_of(drawing) if rows is None else rows, records.total() + scattered
    loads = {}
    for (partition, name), count in records.items():
        loads.setdefault(partition, {})[name] = count
    sizes = [sum(loads.get(row.partition, {}).values()) for row in rows]
    assert [row.records for row in rows] == [f"{size:,}" for size in sizes]
    assert sizes[0] == max((sum(own.values()) for own in loads.values()), default=0)
    lengths = []
    for row in rows:
        rest = dict(loads.get(row.partition, {}))
        for part in row.parts:
            if part.color == "currentColor":
                assert part.name.startswith(f"{len(rest):,} ")
                count, rest = sum(rest.values()), {}
            else:
                count = rest.pop(part.name)
                assert count >= max(rest.values(), default=0)
                assert part.share in row.texts
            assert is_rounded(part.share, count / total), (part, count, total)
            lengths.append((count, part.width))
        assert not rest
    most, longest = max(lengths, default=(1, 0))
    assert all(abs(width - longest * count / most) <= 3 for count, width in lengths)
    return sizes
