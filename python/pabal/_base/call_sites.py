"""Tells whether the code that reads an attribute is about to call it, as in ``group.lag()``."""

from __future__ import annotations

import dis
import sys
from types import FrameType

__all__ = ["is_calling"]


def is_calling(frame: FrameType, name: str) -> bool:
    """Whether the frame is loading the attribute ``name`` as a method; False if in doubt."""
    code = frame.f_code
    operation, argument = code.co_code[frame.f_lasti : frame.f_lasti + 2]
    if sys.version_info >= (3, 12):  # The lowest bit of the argument marks a method.
        is_method = dis.opname[operation] == "LOAD_ATTR" and argument % 2 == 1
    else:
        is_method = dis.opname[operation] == "LOAD_METHOD"
    return is_method and any(
        one.offset == frame.f_lasti and one.argval == name for one in dis.get_instructions(code)
    )
