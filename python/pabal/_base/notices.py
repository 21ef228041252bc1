"""Warnings that point at the user's line, however deep in pabal they arise."""

import logging
import sys
import warnings
from functools import lru_cache
from types import FrameType


def warn(message: str) -> None:
    """Issue a `RuntimeWarning` for the nearest caller outside of pabal."""
    frame: FrameType | None = sys._getframe()
    level = 1
    while frame and frame.f_globals.get("__name__", "").startswith(("pabal.", "contextlib")):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, RuntimeWarning, stacklevel=level)


@lru_cache(maxsize=1024)
def log_once(message: str) -> None:
    """Log a warning about a call that may be right, which `warn` would fail in a strict test."""
    logging.getLogger("pabal").warning("%s", message)
