"""Warnings for the values of a user's connector that are stored as JSON and come back changed."""

from __future__ import annotations

from pabal.rows.round_trips import Comparison, Path

__all__ = ["is_built_in", "json_warning"]

_JSON_VALUES = "use only None, bool, int, float, str, list, and dict with str keys"


def is_built_in(code: object) -> bool:
    """Return whether a class or method is pabal's. Its user could not follow the warning."""
    return str(getattr(code, "__module__", "")).startswith("pabal.")


def json_warning(name: str, value: object, copy: object, remedy: str = _JSON_VALUES) -> str | None:
    """Return the warning for a value that comes back as ``copy``, or None if that is the same.

    Examples
    --------
    >>> print(json_warning("offset", (1, 2), [1, 2], "use a list"))
    offset has the type tuple, but comes back as list, because it is stored as JSON; use a list
    """
    if repr(value) == repr(copy):  # Much faster, and offsets are compared at every commit.
        return None
    for difference in Comparison().differences(value, copy, Path(name)):
        # These values are only read, and an int in a float setting is as good as the float.
        if difference.cause not in ("shared", "number"):
            return f"{difference.text}, because it is stored as JSON; {remedy}"
    return None
