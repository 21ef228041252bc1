"""Finds out whether code runs for the second time, as a cell of a notebook does."""

from __future__ import annotations

import linecache
import sys
from dataclasses import dataclass
from types import FrameType
from typing import Any

from pabal._base.loaded import loaded


@dataclass(frozen=True)
class Run:
    """One execution of a notebook's cell, or of a top-level statement of other code."""

    place: object  # Equal for all executions of the cell or statement.
    execution: object
    is_cell: bool = False

    def repeats(self, earlier: Run) -> bool:
        """Return whether this is another execution of the same code."""
        return self.place == earlier.place and self.execution != earlier.execution


def ipython_shell() -> Any:
    """Return the IPython shell that runs this process, or None."""
    return loaded("IPython", "get_ipython", lambda: None)()


def cells_run_in(space: object) -> list[str]:
    """Return the cells that have run with these globals, as Python, with the newest last."""
    shell = ipython_shell()
    if shell is None or space is not shell.user_global_ns:
        return []
    return list(shell.history_manager.input_hist_parsed)


def current_run() -> Run:
    """Return the execution that the caller is a part of. A loop is one execution."""
    frame: FrameType | None = sys._getframe()
    # Some versions of IPython name the code of a cell after its line.
    while frame is not None and not frame.f_code.co_name.startswith(("<module>", "<cell line:")):
        frame = frame.f_back
    # All statements of the interactive interpreter have the same file and line.
    if frame is None or frame.f_code.co_filename == "<stdin>":
        return Run(None, None)
    file = frame.f_code.co_filename
    shell = ipython_shell()
    if shell is None or frame.f_globals is not shell.user_global_ns:
        return Run((file, frame.f_lineno), frame)
    # JupyterLab and VS Code identify a cell, even if it was edited. Elsewhere its text has to do.
    request = getattr(shell, "parent_header", None) or {}
    cell = request.get("metadata", {}).get("cellId") or tuple(linecache.getlines(file))
    return Run(cell, shell.execution_count, is_cell=True)
