"""Runs the cells of a notebook in this process."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

RunCell = Callable[[str, str | None], dict[str, Any]]


@contextmanager
def notebook(folder: Path) -> Iterator[RunCell]:
    """Yields a function that runs a cell with JupyterLab's id for it, and returns the variables."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("IPYTHONDIR", str(folder))
        patch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # The shell replaces it.
        config = Config({"HistoryManager": {"enabled": False}})
        shell: Any = InteractiveShell.instance(config=config)

        def run(code: str, cell_id: str | None) -> dict[str, Any]:
            shell.parent_header = {"metadata": {"cellId": cell_id}} if cell_id else {}
            shell.run_cell(code, store_history=True).raise_error()
            return shell.user_ns

        try:
            yield run
        finally:
            shell.cleanup()
            InteractiveShell.clear_instance()
