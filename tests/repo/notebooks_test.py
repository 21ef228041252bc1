"""The notebooks in the repository run, and contain the output of a run.

Each cell runs twice in a row, and has to show the same text both times unless it has the tag
``varies``. A cell with the tag ``exercise`` gets the solution below it for its second run. Of the
long notebooks, an ordinary run repeats only the exercises, and draws each figure only once.

The text of the course is tied to its code. A rule is in bold, and the cell after it has a check.
Each number and each formula in the text is also in the code or the output of its section.
"""

from __future__ import annotations

import copy
import re
from itertools import pairwise
from pathlib import Path
from typing import Any

import nbformat
import pytest

from support.notebooks import BASICS, FOLDER, NOTEBOOKS, check_outputs, code_cells, read, run, shown

# Notebooks that print the same in every run and on every machine, apart from cells that vary.
REPEATABLE = {
    "01-first-cluster",
    "02-partitioning",
    "10-choosing-a-key",
    "11-clients-that-disagree",
    "14-a-study-of-partitioning",
}
# The first lessons, and the notebooks that go deeper into them.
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
    "14-a-study-of-partitioning",
}
# By default, Matplotlib also draws a figure to crop it, and to update a window.
DRAW_ONCE = """
%config InlineBackend.print_figure_kwargs = {"bbox_inches": None}
%matplotlib inline
import matplotlib.pyplot
matplotlib.pyplot.uninstall_repl_displayhook()
"""

AGAIN = "-again"  # Ends the id of a cell's second copy.
NUMBER = re.compile(r"(?<![\w.])\d+(?:\.\d+)?")
THOUSANDS = re.compile(r"(?<=\d)[,_](?=\d{3})")
RULE = re.compile(r"(?:^|\s)\*\*(?!Exercise)\S")
NO_FIGURE = re.compile(r"`.*?`|\]\(.*?\)|\b[A-Z]+-\d+|Exercise \d")


def test_there_are_notebooks() -> None:
    assert len(NOTEBOOKS) >= 2


@pytest.mark.parametrize("name", NOTEBOOKS)
def test_a_notebook_was_saved_after_a_complete_run(name: str) -> None:
    notebook = read(name)
    nbformat.validate(notebook)
    cells = code_cells(notebook)
    assert [cell.execution_count for cell in cells] == list(range(1, len(cells) + 1))
    for cell in cells:
        for output in cell.outputs:
            assert output.output_type != "error", output
            assert output.get("name") != "stderr", output
            assert "widget-view" not in str(list(output.get("data", ()))), "its model is not saved"
    for text in map(shown, cells):
        assert not re.search(r"/(tmp|home|Users)/|site-packages|pabal\._core|\b1 records", text)
    check_outputs(notebook)


@pytest.mark.parametrize("name", NOTEBOOKS)
def test_the_learner_sees_no_assertion(name: str) -> None:
    assert [cell.source for cell in read(name).cells if "assert" in cell.source] == []


@pytest.mark.parametrize("metadata", [{"checks": ["assert cups == 3"]}, {"shows": ["3 cups"]}])
def test_a_check_that_fails_is_noticed(metadata: dict[str, list[str]], tmp_path: Path) -> None:
    cell = nbformat.v4.new_code_cell("cups = 2\nprint(cups, 'cups')", metadata=metadata)
    with pytest.raises(AssertionError, match=r"cups ==|3 cups is not in"):
        run(nbformat.v4.new_notebook(cells=[cell]), tmp_path)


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
    notebook = read(name)
    assert len(notebook.cells) <= 28
    _setup, *lessons = code_cells(notebook)
    for cell in lessons if name in BASICS else ():
        assert len([line for line in cell.source.splitlines() if line]) <= 11, cell.source


@pytest.mark.parametrize("name", COURSE)
def test_each_rule_is_checked_after_the_next_code(name: str) -> None:
    for section in sections(read(name))[1:]:
        for index, cell in enumerate(section):
            if cell.cell_type == "markdown" and RULE.search(cell.source):
                code = [one.metadata for one in section[index:] if one.cell_type == "code"]
                # The first cells may only prepare the experiment.
                assert any(one.keys() & {"checks", "shows"} for one in code[:3]), cell.source


@pytest.mark.parametrize("name", COURSE)
def test_the_stored_output_supports_the_text(name: str) -> None:
    assert unsupported_figures(read(name)) == []


@pytest.mark.parametrize(("right", "wrong"), [("& 0x7FFFFFFF)", "% 2**31)"), ("8 rec", "33 rec")])
def test_a_wrong_figure_in_the_text_is_noticed(right: str, wrong: str) -> None:
    notebook = read("02-partitioning")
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
    notebook = read(name)
    before, figures = steady_texts(notebook), figure_count(notebook)
    if quickly:
        notebook.cells.insert(0, nbformat.v4.new_code_cell(DRAW_ONCE))
    after = run(doubled(notebook, only_exercises=quickly), folder)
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


def outputs(notebook: Any) -> list[Any]:
    return [output for cell in code_cells(notebook) for output in cell.outputs]


def figure_count(notebook: Any) -> int:
    return sum("image/png" in output.get("data", ()) for output in outputs(notebook))


def steady_texts(notebook: Any) -> list[str]:
    cells = [cell for cell in code_cells(notebook) if "varies" not in cell.metadata.get("tags", ())]
    return [text for cell in cells if (text := shown(cell))]
