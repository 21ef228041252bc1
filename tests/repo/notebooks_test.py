"""The notebooks in the repository run, and contain the output of a run.

Each cell runs twice in a row, and has to show the same text both times unless it has the tag
``varies``. A cell with the tag ``exercise`` gets the solution below it for its second run. Of the
long notebooks, an ordinary run repeats only the exercises, and draws each figure only once.
"""

from __future__ import annotations

import copy
import re
import subprocess
import sys
from itertools import pairwise
from pathlib import Path
from typing import Any

import nbformat
import pytest

FOLDER = Path(__file__).parents[2] / "notebooks"
NOTEBOOKS = {path.stem: path for path in sorted(FOLDER.glob("*.ipynb"))}

# Notebooks that print the same in every run and on every machine, apart from cells that vary.
REPEATABLE = {"02-partitioning"}
# Notebooks that spend most of their time on drawing or waiting.
LONG = {
    "02-partitioning",
    "03-consumer-groups",
    "04-replication-and-failover",
    "05-retention-and-compaction-in-fast-forward",
    "06-streams",
}
# By default, Matplotlib also draws a figure to crop it, and to update a window.
DRAW_ONCE = """
%config InlineBackend.print_figure_kwargs = {"bbox_inches": None}
%matplotlib inline
import matplotlib.pyplot
matplotlib.pyplot.uninstall_repl_displayhook()
"""

# Runs in a process of its own, because nbclient leaves sockets open.
EXECUTE = FOLDER / "execute.py"
AGAIN = "-again"  # Ends the id of a cell's second copy.


def test_there_are_notebooks() -> None:
    assert len(NOTEBOOKS) >= 2


@pytest.mark.parametrize("name", NOTEBOOKS)
def test_a_notebook_was_saved_after_a_complete_run(name: str) -> None:
    notebook = nbformat.read(NOTEBOOKS[name], as_version=4)
    nbformat.validate(notebook)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    assert [cell.execution_count for cell in cells] == list(range(1, len(cells) + 1))
    for cell in cells:
        for output in cell.outputs:
            assert output.output_type != "error", output
            assert output.get("name") != "stderr", output
    for text in texts(notebook):
        assert not re.search(r"/(tmp|home|Users)/|site-packages|pabal\._core|\b1 records", text)


@pytest.mark.parametrize(
    "name",
    [pytest.param(one, marks=pytest.mark.exhaustive) if one in LONG else one for one in NOTEBOOKS],
)
def test_each_cell_runs_twice(name: str, tmp_path: Path) -> None:
    check_run(name, tmp_path, quickly=False)


@pytest.mark.parametrize("name", sorted(LONG))
def test_a_long_notebook_runs(name: str, tmp_path: Path) -> None:
    check_run(name, tmp_path, quickly=True)


def check_run(name: str, folder: Path, *, quickly: bool) -> None:
    notebook = nbformat.read(NOTEBOOKS[name], as_version=4)
    before, figures = steady_texts(notebook), figure_count(notebook)
    path = folder / "notebook.ipynb"
    if quickly:
        notebook.cells.insert(0, nbformat.v4.new_code_cell(DRAW_ONCE))
    nbformat.write(doubled(notebook, only_exercises=quickly), path)
    done = subprocess.run(
        [sys.executable, str(EXECUTE), str(path)],
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
        timeout=280,
    )
    assert done.returncode == 0, done.stderr
    after = nbformat.read(path, as_version=4)
    assert [output.text for output in outputs(after) if output.get("name") == "stderr"] == []
    for first, second in pairwise(after.cells):
        if not second.id.endswith(AGAIN):
            continue
        tags = first.metadata.get("tags", ())
        if "exercise" in tags:
            assert shown(first).startswith("Not answered yet"), first.source
            assert shown(second) == "✓ Correct.", second.source
        elif "varies" not in tags:
            assert shown(second) == shown(first), first.source
    after.cells = [cell for cell in after.cells if not cell.id.endswith(AGAIN)]
    assert figure_count(after) == figures
    if name in REPEATABLE:
        assert steady_texts(after) == before


def doubled(notebook: Any, *, only_exercises: bool) -> Any:
    """A notebook with two copies of each code cell, or only of each exercise."""
    cells = []
    for index, cell in enumerate(notebook.cells):
        if cell.cell_type == "code":
            again = copy.deepcopy(cell)
            again.id += AGAIN
            is_exercise = "exercise" in cell.metadata.get("tags", ())
            if is_exercise:
                (solution,) = re.findall(r"`(answer = .*)`", notebook.cells[index + 1].source)
                again.source = cell.source.replace("answer = ...", solution)
            cells += [cell, again] if is_exercise or not only_exercises else [cell]
    return nbformat.v4.new_notebook(cells=cells, metadata=notebook.metadata)


def shown(cell: Any) -> str:
    text = "".join(texts(nbformat.v4.new_notebook(cells=[cell])))
    return re.sub(r"Closed the \w+ of an earlier run of this cell\.\n", "", text)


def outputs(notebook: Any) -> list[Any]:
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    return [output for cell in cells for output in cell.outputs]


def figure_count(notebook: Any) -> int:
    return sum("image/png" in output.get("data", ()) for output in outputs(notebook))


def steady_texts(notebook: Any) -> list[str]:
    cells = [cell for cell in notebook.cells if "varies" not in cell.metadata.get("tags", ())]
    return texts(nbformat.v4.new_notebook(cells=cells))


def texts(notebook: Any) -> list[str]:
    """The text that the cells printed and returned, without images."""
    return [
        output.get("text") or output.data["text/plain"]
        for output in outputs(notebook)
        if output.output_type == "stream" or "image/png" not in output.data
    ]
