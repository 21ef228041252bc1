"""Answers a wrong name with the right one."""

from __future__ import annotations

from collections.abc import Iterable

__all__ = ["did_you_mean", "nearest"]


def nearest(name: str, known: Iterable[str], likeness: float = 0.6) -> str | None:
    """Return the known name that a misspelled one is most like, if by ``likeness`` (0 to 1).

    Examples
    --------
    >>> nearest("order", ["orders", "payments"])
    'orders'
    """
    from difflib import get_close_matches  # Slow to import, and needed only after a mistake.

    return next(iter(get_close_matches(name, sorted(known), 1, likeness)), None)


def did_you_mean(name: str, known: Iterable[str], likeness: float = 0.6) -> str:
    """Return the end of an error message, with the `nearest` name; empty if none is near.

    Examples
    --------
    >>> did_you_mean("order", ["orders", "payments"]), did_you_mean("flights", ["orders"])
    ('; did you mean orders?', '')
    """
    near = nearest(name, known, likeness)
    return "" if near is None else f"; did you mean {near}?"
