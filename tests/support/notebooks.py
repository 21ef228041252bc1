"""Runs notebooks with the checks that their cells carry in their metadata.

Learners change cells, so no cell has an ``assert``. Its metadata can have two lists instead:
``checks``, with lines of Python that run after the cell, and ``shows``, with regular expressions
that the text of its output has to match.
"""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import nbformat

FOLDER = Path(__file__).parents[2] / "notebooks"
NOTEBOOKS = {path.stem: path for path in sorted(FOLDER.glob("*.ipynb"))}
# The first lessons.
BASICS = [name for name in NOTEBOOKS if name < "06"]


def read(name: str) -> Any:
    return nbformat.read(NOTEBOOKS[name], as_version=4)


def code_cells(notebook: Any) -> list[Any]:
    return [cell for cell in notebook.cells if cell.cell_type == "code"]


def run(notebook: Any, folder: Path, *options: str) -> Any:
    """Returns the notebook after a run in which all checks have passed."""
    cells, checks = [], []
    for cell in notebook.cells:
        cells.append(cell)
        if lines := cell.metadata.get("checks"):
            checks.append(nbformat.v4.new_code_cell("\n".join(lines)))
            cells.append(checks[-1])
    path = folder / "notebook.ipynb"
    nbformat.write(nbformat.v4.new_notebook(cells=cells, metadata=notebook.metadata), path)
    # In a process of its own, because nbclient leaves sockets open.
    command = [sys.executable, str(FOLDER / "execute.py"), *options, str(path)]
    done = subprocess.run(
        command, cwd=folder, capture_output=True, text=True, check=False, timeout=280
    )
    assert done.returncode == 0, done.stderr
    after = nbformat.read(path, as_version=4)
    after.cells = [cell for cell in after.cells if cell.id not in {check.id for check in checks}]
    check_outputs(after)
    return after


def check_outputs(notebook: Any) -> None:
    for cell in code_cells(notebook):
        for pattern in cell.metadata.get("shows", ()):
            assert re.search(pattern, shown(cell)), f"{pattern} is not in:\n{shown(cell)}"


def shown(cell: Any) -> str:
    """The text that a cell printed and returned, without images."""
    text = "".join(
        output.get("text") or output.data["text/plain"]
        for output in cell.outputs
        if output.output_type != "error" and "image/png" not in output.get("data", ())
    )
    return re.sub(r"Closed the \w+ of an earlier run of this cell\.\n", "", text)
