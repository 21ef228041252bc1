"""Warnings that point at the user's line, however deep in pabal they arise."""

from __future__ import annotations

import inspect
import warnings


def warn(message: str) -> None:
    """Issue a `RuntimeWarning` for the nearest caller outside of pabal."""
    frame, level = inspect.currentframe(), 1
    while frame and frame.f_globals.get("__name__", "").startswith(("pabal.", "contextlib")):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, RuntimeWarning, stacklevel=level)
