"""Shortens texts for pictures, so that different texts keep different labels."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import takewhile
from string import digits

from pabal._base.display import text_width


def shortened(text: str, columns: int) -> str:
    """Cut out the middle, because keys often differ only at their end."""
    kept, short = min(len(text), columns), text
    while text_width(short) > columns:
        kept -= 1
        short = f"{text[: kept // 2]}…{text[len(text) - (kept + 1) // 2 :]}"
    return short


def distinct_labels(texts: Iterable[str], columns: int) -> dict[str, str]:
    """Return a label for each text: its ends, or else the part that differs, or else a number.

    Examples
    --------
    >>> list(distinct_labels(["ORD-2026-000001-KR", "ORD-2026-000002-KR", "tea"], 6).values())
    ['…0001…', '…0002…', 'tea']
    """
    labels = {text: shortened(text, columns) for text in texts}
    for alike in _clashes(labels):
        ends = zip(*map(reversed, alike), strict=False)
        common = "".join(letters[0] for letters in takewhile(lambda at: len(set(at)) == 1, ends))
        shared = len(common.rstrip(digits))  # A number is not cut in two.
        if all(len(text) > shared for text in alike):  # Otherwise nothing would be left of one.
            labels |= {text: _ending(text[: len(text) - shared], columns) for text in alike}
    for number, text in enumerate((text for alike in _clashes(labels) for text in alike), 1):
        labels[text] = f"{shortened(text, max(1, columns - 1 - len(str(number))))}#{number}"
    return labels


def label_lines(texts: Sequence[str], columns: int) -> dict[str, list[str]]:
    """Return the lines of each text's label. A text with wide letters may take two.

    Examples
    --------
    >>> list(label_lines(["아메리카노", "라떼", "americano"], 6).values())
    [['am…ano'], ['아메리', '카노'], ['라떼']]
    """
    narrow = distinct_labels([text for text in texts if not is_wide(text)], columns)
    wide = distinct_labels(filter(is_wide, texts), 2 * columns - 1)
    return {text: _wrapped(label, columns) for text, label in (narrow | wide).items()}


def is_wide(text: str) -> bool:
    """Return whether a text has letters that take two columns, as in Korean or Chinese."""
    return text_width(text) > len(text)


def _wrapped(text: str, columns: int) -> list[str]:
    cut = len(text)
    while text_width(text[:cut]) > columns:
        cut -= 1
    return [text[:cut], text[cut:]] if text[cut:] else [text]


def _ending(text: str, columns: int) -> str:
    while text_width(text) > columns - 2:
        text = text[1:]
    return f"…{text}…"


def _clashes(labels: dict[str, str]) -> list[list[str]]:
    texts = defaultdict(list)
    for text, label in labels.items():
        texts[label].append(text)
    return [alike for alike in texts.values() if alike[1:]]
