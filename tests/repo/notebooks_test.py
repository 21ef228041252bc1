"""The notebooks in the repository run, and contain the output of a run.

Each cell runs twice in a row, and has to show the same text both times unless it has the tag
``varies``. A cell with the tag ``exercise`` gets the solution below it for its second run. Of the
long notebooks, an ordinary run repeats only the exercises, and draws each figure only once.

The text of the course is tied to its code. A rule is in bold, and the code after it asserts it.
Each number and each formula in the text is also in the code or the output of its section.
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
REPEATABLE = {
    "01-first-cluster",
    "02-partitioning",
    "10-choosing-a-key",
    "11-clients-that-disagree",
}
# The first lessons, and the notebooks that go deeper into them.
BASICS = [name for name in NOTEBOOKS if name < "06"]
COURSE = [name for name in NOTEBOOKS if not "06" <= name < "10"]
# Notebooks that spend most of their time on drawing or waiting.
LONG = {
    "02-partitioning",
    "04-replication-and-failover",
    "05-retention-and-compaction-in-fast-forward",
    "05b-running-a-cluster",
    "06-streams",
    "10-choosing-a-key",
    "11-clients-that-disagree",
    "12-rebalances-and-lag",
    "13-crashes-and-bad-disks",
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
NUMBER = re.compile(r"(?<![\w.])\d+(?:\.\d+)?")
THOUSANDS = re.compile(r"(?<=\d)[,_](?=\d{3})")
RULE = re.compile(r"(?:^|\s)\*\*(?!Exercise)\S")
NO_FIGURE = re.compile(r"`.*?`|\]\(.*?\)|\b[A-Z]+-\d+|Exercise \d")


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


@pytest.mark.parametrize("name", COURSE)
def test_a_notebook_of_the_course_is_short(name: str) -> None:
    cells = nbformat.read(NOTEBOOKS[name], as_version=4).cells
    assert len(cells) <= 28
    for cell in cells if name in BASICS else ():
        if cell.cell_type == "code":
            assert len([line for line in cell.source.splitlines() if line]) <= 11, cell.source


@pytest.mark.parametrize("name", COURSE)
def test_each_rule_is_asserted_by_the_next_code(name: str) -> None:
    for section in sections(nbformat.read(NOTEBOOKS[name], as_version=4))[1:]:
        for index, cell in enumerate(section):
            if cell.cell_type == "markdown" and RULE.search(cell.source):
                code = [one.source for one in section[index:] if one.cell_type == "code"]
                # The first cells may only prepare the experiment.
                assert re.search(r"^ *assert ", "\n".join(code[:3]), re.MULTILINE), cell.source


@pytest.mark.parametrize("name", COURSE)
def test_the_stored_output_supports_the_text(name: str) -> None:
    assert unsupported_figures(nbformat.read(NOTEBOOKS[name], as_version=4)) == []


@pytest.mark.parametrize(("right", "wrong"), [("& 0x7FFFFFFF)", "% 2**31)"), ("8 rec", "9 rec")])
def test_a_wrong_figure_in_the_text_is_noticed(right: str, wrong: str) -> None:
    notebook = nbformat.read(NOTEBOOKS["02-partitioning"], as_version=4)
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            cell.source = cell.source.replace(right, wrong)
    assert unsupported_figures(notebook)


def test_the_guide_lists_every_notebook() -> None:
    guide = (FOLDER.parent / "docs" / "guides" / "notebooks.md").read_text(encoding="utf-8")
    assert set(re.findall(r"notebooks/([\w-]+)\.ipynb", guide)) == set(NOTEBOOKS)


def sections(notebook: Any) -> list[list[Any]]:
    """The cells from one heading to the next. The first section is the introduction."""
    found: list[list[Any]] = [[]]
    for cell in notebook.cells:
        if cell.cell_type == "markdown" and re.search(r"^## ", cell.source, re.MULTILINE):
            found.append([])
        found[-1].append(cell)
    return found


def unsupported_figures(notebook: Any) -> list[str]:
    """The numbers and formulas in the text that neither the code nor the output has."""
    missing = []
    for section in sections(notebook):
        code = [cell for cell in section if cell.cell_type == "code"]
        evidence = "\n".join(f"{cell.source}\n{shown(cell)}" for cell in code)
        numbers = set(NUMBER.findall(THOUSANDS.sub("", evidence)))
        for cell in section:
            # The second run of an exercise checks its solution.
            if cell.cell_type == "markdown" and not cell.source.startswith("<details>"):
                formulas = re.findall(r"`([^`]* [&%] [^`]*)`", cell.source)
                missing += [formula for formula in formulas if formula not in evidence]
                words = THOUSANDS.sub("", NO_FIGURE.sub("", cell.source))
                missing += [number for number in NUMBER.findall(words) if number not in numbers]
    return missing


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
    if name in COURSE:
        assert unsupported_figures(after) == []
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
