"""The notebooks in the repository run, and contain the output of a run.

Each cell runs twice in a row, and has to show the same text both times unless it has the tag
``varies``. A cell with the tag ``exercise`` gets the solution below it for its second run.
"""

from __future__ import annotations

import copy
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import nbformat
import pytest

NOTEBOOKS = sorted((Path(__file__).parents[2] / "notebooks").glob("*.ipynb"))

# Notebooks that print the same in every run and on every machine.
REPEATABLE = {"02-partitioning"}

# Runs in a process of its own, because nbclient leaves sockets open.
EXECUTE = NOTEBOOKS[0].with_name("execute.py")


@pytest.fixture(params=NOTEBOOKS, ids=lambda path: path.stem)
def kept(request: pytest.FixtureRequest) -> tuple[str, Any]:
    path: Path = request.param
    return path.stem, nbformat.read(path, as_version=4)


def test_there_are_notebooks() -> None:
    assert len(NOTEBOOKS) >= 2


def test_a_notebook_was_saved_after_a_complete_run(kept: tuple[str, Any]) -> None:
    _, notebook = kept
    nbformat.validate(notebook)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    assert [cell.execution_count for cell in cells] == list(range(1, len(cells) + 1))
    for cell in cells:
        for output in cell.outputs:
            assert output.output_type != "error", output
            assert output.get("name") != "stderr", output
    for text in texts(notebook):
        assert not re.search(r"/(tmp|home|Users)/|site-packages|pabal\._core|\b1 records", text)


def test_each_cell_runs_twice(kept: tuple[str, Any], tmp_path: Path) -> None:
    name, notebook = kept
    before = texts(notebook)
    path = tmp_path / "notebook.ipynb"
    nbformat.write(doubled(notebook), path)
    done = subprocess.run(
        [sys.executable, str(EXECUTE), str(path)],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
        timeout=280,
    )
    assert done.returncode == 0, done.stderr
    after = nbformat.read(path, as_version=4)
    assert [output.text for output in outputs(after) if output.get("name") == "stderr"] == []
    firsts, seconds = after.cells[::2], after.cells[1::2]
    for first, second in zip(firsts, seconds, strict=True):
        tags = first.metadata.get("tags", ())
        if "exercise" in tags:
            assert shown(first).startswith("Not answered yet"), first.source
            assert shown(second) == "✓ Correct.", second.source
        elif "varies" not in tags:
            assert shown(second) == shown(first), first.source
    after.cells = firsts
    if name in REPEATABLE:
        assert texts(after) == before


def doubled(notebook: Any) -> Any:
    """A notebook with two copies of each code cell."""
    cells = []
    for index, cell in enumerate(notebook.cells):
        if cell.cell_type == "code":
            again = copy.deepcopy(cell)
            again.id += "-again"
            if "exercise" in cell.metadata.get("tags", ()):
                (solution,) = re.findall(r"`(answer = .*)`", notebook.cells[index + 1].source)
                again.source = cell.source.replace("answer = ...", solution)
            cells += [cell, again]
    return nbformat.v4.new_notebook(cells=cells, metadata=notebook.metadata)


def shown(cell: Any) -> str:
    text = "".join(texts(nbformat.v4.new_notebook(cells=[cell])))
    return re.sub(r"Closed the \w+ of an earlier run of this cell\.\n", "", text)


def outputs(notebook: Any) -> list[Any]:
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    return [output for cell in cells for output in cell.outputs]


def texts(notebook: Any) -> list[str]:
    """The text that the cells printed and returned, without images."""
    return [
        output.get("text") or output.data["text/plain"]
        for output in outputs(notebook)
        if output.output_type == "stream" or "image/png" not in output.data
    ]
