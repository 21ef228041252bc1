"""Tells a misspelled name in a filter from a field that no record happens to have."""

from __future__ import annotations

import re
from collections.abc import Iterable

__all__ = ["meant_name"]


def meant_name(name: str, known: Iterable[str]) -> str | None:
    """Return the known name that differs only in its style, or by one slip of the finger.

    Examples
    --------
    >>> meant_name("amuont", ["amount"]), meant_name("UnitPrice", ["unit_price"])
    ('amount', 'unit_price')
    >>> meant_name("discount", ["count"]), meant_name("line2", ["line1"])
    (None, None)
    """
    return next((one for one in sorted(known) if _is_slip(_bare(name), _bare(one))), None)


def _bare(name: str) -> str:
    return re.sub(r"(?<=.)[ _-]", "", name).casefold()


def _is_slip(one: str, other: str) -> bool:
    length = max(len(one), len(other))
    for _ in ("start", "end"):  # Leave only the part in which they differ.
        while one and one[0] == other[:1]:
            one, other = one[1:], other[1:]
        one, other = one[::-1], other[::-1]
    if not (one + other).isalpha():  # Numbered fields differ on purpose.
        return one == other
    # Short words, such as `date` and `rate`, differ in one letter by chance.
    match len(one), len(other):
        case (0, 1) | (1, 0):
            return length >= 4
        case 1, 1:
            return length >= 5
        case 2, 2:
            return length >= 3 and one == other[::-1]
    return False
