"""Sizes as callers write them, such as ``"50MB"`` or ``"1.5GiB"``."""

import re

__all__ = ["bytes_in"]

_UNITS = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9, "ki": 2**10, "mi": 2**20, "gi": 2**30}


def bytes_in(text: str) -> int | None:
    """Return the number of bytes that a text names, or None if it is no size.

    Examples
    --------
    >>> bytes_in("2MB"), bytes_in("1.5 KiB"), bytes_in("much")
    (2000000, 1536, None)
    """
    found = re.fullmatch(r"(\d{1,12}(?:\.\d{1,9})?) ?([kmg]i?|)b?", text.lower(), re.ASCII)
    return round(float(found[1]) * _UNITS[found[2]]) if found else None
