"""Tells Windows-1252 from Mac Roman, and both from other encodings, by how the text reads."""

# ruff: noqa: RUF001

from __future__ import annotations

import re
from collections.abc import Sequence

__all__ = ["NAMES", "western_encoding"]

NAMES = {"cp1252": "Windows-1252", "mac_roman": "Mac Roman"}

_CAPITAL, _SMALL = "[À-ÖØ-ÞŠŒŽŸ]", "[a-zß-öø-ÿšœž]"
_SYMBOL = r"[‚„†‡‰‹›£¤¥¦§¨©ª«¬¯±³¶¸¹»¼½¾¿¡÷\u02c6-\u03ff\u2200-\uffff]"
# What Western text hardly has, but a text does that is read in the wrong encoding.
_ODD = re.compile(
    rf"""{_SMALL}{_CAPITAL} | [A-Z]{_CAPITAL}{_SMALL}            # A capital within a word.
    | [^\W\d]{_SYMBOL}[^\W\d] | [a-z][–—“”][a-z]                 # A symbol within a word,
    | [a-z][‚„†‡‰] | (?<!\w)[…†][a-z]                            # or at one of its ends.
    | [^\0-\x7f\xa0]{{4}} | \b[À-ÿ]{{3}}\b                       # Hardly any plain letters.
    | [ƒˆ˜\ufffd]""",
    re.VERBOSE,
)


def western_encoding(lines: Sequence[bytes]) -> str | None:
    """Return the encoding of the lines that are not UTF-8; None if they are just damaged.

    Raises
    ------
    LookupError
        If the lines are in another encoding.

    Examples
    --------
    >>> western_encoding([b"K\\xe4se"]), western_encoding([b"K\\x8ase"])
    ('cp1252', 'mac_roman')
    """
    accented = {line for line in lines if not line.isascii()}
    others = [line for line in accented if line.decode(errors="ignore").encode() != line]
    odd = {
        name: sum(bool(_ODD.search(line.decode(name, "replace"))) for line in others)
        for name in sorted(NAMES, reverse=lines[0].endswith(b"\r"))  # That is the Mac's line end.
    }
    if 5 * odd[best := min(odd, key=odd.__getitem__)] <= len(others):
        return best
    if 2 * len(others) <= len(accented):
        return None
    raise LookupError
