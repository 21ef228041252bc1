"""Tells Windows-1252, Mac Roman and Korean from each other and the rest, by how the text reads."""

# ruff: noqa: RUF001

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

__all__ = ["KOREAN", "NAMES", "is_korean", "korean_text", "western_encoding"]

KOREAN = "cp949"  # It includes EUC-KR.
NAMES = {"cp1252": "Windows-1252", "mac_roman": "Mac Roman", KOREAN: "Korean (cp949)"}

_HANGUL = re.compile("[가-힣]")
_KOREAN_WORD = re.compile("[가-힣]{2}|(?<![A-Za-z])[가-힣](?![A-Za-z])")
# Most syllables end in a vowel or in ㄱ, ㄴ, ㄹ, ㅁ, ㅂ or ㅇ; these are their numbers in Unicode.
_USUAL_FINALS = (0, 1, 4, 8, 16, 17, 21)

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


def is_korean(data: bytes) -> bool:
    """Return whether whole lines are not UTF-8, and read as Korean in cp949.

    Chinese and Japanese can be valid cp949 too, but give many Hanja and rare syllables.

    Examples
    --------
    >>> is_korean("서울,부산".encode("cp949")), is_korean("北京,上海,深圳".encode("gbk"))
    (True, False)
    """
    if _decoded(data, "utf-8") or not _KOREAN_WORD.search(text := _decoded(data, KOREAN)):
        return False
    letters = {c: count for c, count in Counter(text).items() if c.isalpha() and not c.isascii()}
    # EUC-KR has two bytes for the 2,350 common syllables.
    common = {c: n for c, n in letters.items() if _HANGUL.match(c) and len(c.encode("euc_kr")) == 2}
    usual = [count for c, count in common.items() if (ord(c) - ord("가")) % 28 in _USUAL_FINALS]
    total = sum(letters.values())
    return len(usual) > 1 and sum(common.values()) >= 0.9 * total and sum(usual) >= 0.8 * total


def korean_text(line: bytes) -> str:
    """Return a line of a Korean file; nothing if it is damaged, or was added in UTF-8."""
    return "" if _HANGUL.search(_decoded(line, "utf-8")) else _decoded(line, KOREAN)


def _decoded(data: bytes, encoding: str) -> str:
    try:
        return data.decode(encoding)
    except UnicodeDecodeError:
        return ""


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
    has_mac_line_end = lines[0].endswith(b"\r")
    odd = {
        name: sum(bool(_ODD.search(line.decode(name, "replace"))) for line in others)
        for name in sorted(NAMES.keys() - {KOREAN}, reverse=has_mac_line_end)
    }
    if 5 * odd[best := min(odd, key=odd.__getitem__)] <= len(others):
        return best
    if 2 * len(others) <= len(accented):
        return None
    raise LookupError
