"""A learner can change the cells of the notebooks, and go on afterwards.

A changed cell and the one after it have to show a result, or an error of pabal that says what is
wrong. Then both run as they were written, and have to pass their checks.
"""

import random
import re
import uuid

import nbformat
import pytest

from pabal import errors
from support.notebooks import NOTEBOOKS, code_cells, read, run, shown
from support.seed import SEED, seeds

# Below the 30 seconds after which pabal's calls time out, so such a wait fails the test.
CELL_SECONDS = 25
CHANGES_PER_NOTEBOOK = 2  # With the first seed. The others change every cell.
NAMES = ["ann", "bob", "cy", "eve", "Oslo", "tea", "cocoa", "민수", "녹차", ""]
# What a learner may replace, and the replacements.
OPTIONS = {
    r'"(ann|bob|cy|dan|민수|지우|Oslo|Kyiv|tea|latte|cocoa|water)"': [f'"{key}"' for key in NAMES],
    r'(?<=acks=)(\d|"all")': ["0", "1", '"all"'],
    r"(?<=replication_factor=)\d": ["1", "2", "3", "5"],
    r'"(earliest|latest)"': ['"earliest"', '"latest"'],
    r'"(round_robin|sticky)"': ['"round_robin"', '"sticky"', '"librdkafka"'],
    r'"(integer|json|string)"': ['"integer"', '"json"', '"string"'],
    r"\bkill(?=\()": ["stop", "pause"],
    r'"1d"': ['"1h"', '"7d"'],
    r"\b(True|False)\b": ["True", "False"],
    r', "(bob|cy|dan|latte|Rome)"(?=[],)])': ["", ', "eve", "철수"'],
}
# These come from a bug or a missing check, also if pabal's code raises them.
ACCIDENTS = {"AssertionError", "AttributeError", "IndexError", "KeyError", "ZeroDivisionError"}
# The numbers of a lesson, but not those of a format, an index or a time limit.
NUMBER = r'(?<![\w."\[-])(?<!timeout=)(?<!timeout-ms )(?<!_MS = )\d[\d_]*(?![\w.\]])'
CHART = r"(?m:^.*\b(plt|pyplot|ax|axes|figsize)\b.*)"


def changes(source):
    """Yields the source with one change at a time. Comments and charts stay as they are."""
    code = re.sub(f"{CHART}|#.*", lambda kept: " " * len(kept[0]), source)
    for pattern, replacements in [*OPTIONS.items(), (NUMBER, None)]:
        for found in re.finditer(pattern, code):
            for new in replacements or near(int(found[0])):
                if new != found[0]:
                    yield source[: found.start()] + new + source[found.end() :]


def near(number):
    return [str(other) for other in sorted({1, number // 2, number + 1, number * 2} - {0})]


def copy_of(cell, source=None):
    """A copy of a cell. With a ``source``, it has no checks and may raise an error."""
    lenient = {"tags": ["raises-exception"], "shows_something": bool(cell.outputs)}
    metadata = cell.metadata if source is None else lenient
    return nbformat.v4.new_code_cell(source or cell.source, id=uuid.uuid4().hex, metadata=metadata)


def is_exercise(cell):
    return "exercise" in cell.metadata.get("tags", ())


def is_explained(error):
    """Whether pabal has raised the error, rather than the cell's own code."""
    is_ours = hasattr(errors, error.ename) or any("/pabal/" in line for line in error.traceback)
    is_missing = re.search("has no (broker|partition)", error.evalue)  # An IndexError on purpose.
    return is_ours and error.evalue and (error.ename not in ACCIDENTS or is_missing)


@pytest.mark.parametrize("seed", seeds(1, of=10, first=SEED))
@pytest.mark.parametrize(
    "name",
    [one if one < "04" else pytest.param(one, marks=pytest.mark.exhaustive) for one in NOTEBOOKS],
)
def test_a_changed_cell_shows_what_happens_and_harms_no_other(name, seed, tmp_path):
    dice, notebook = random.Random(f"{name} {seed}"), read(name)
    cells = [cell for cell in code_cells(notebook) if not is_exercise(cell)]
    changeable = [cell.id for cell in cells if any(changes(cell.source))]
    chosen = dice.sample(changeable, CHANGES_PER_NOTEBOOK) if seed == SEED else changeable
    last = max(index for index, cell in enumerate(cells) if cell.id in chosen)
    notebook.cells, cells = [], cells[: last + 2]
    for index, cell in enumerate(cells):
        following = cells[index + 1 : index + 2]
        if cell.id in chosen:
            notebook.cells.append(copy_of(cell, dice.choice(list(changes(cell.source)))))
            notebook.cells += [copy_of(later, later.source) for later in following]
        notebook.cells.append(copy_of(cell))
        if cell.id in chosen:
            notebook.cells += [copy_of(later) for later in following if later.id in chosen]

    after = run(notebook, tmp_path, "--timeout", str(CELL_SECONDS))

    for earlier, cell in zip([None, *after.cells], after.cells, strict=False):
        story = f"{cell.source}\n\nafter:\n{earlier and earlier.source}\n\n{shown(cell)}"
        assert cell.outputs or not cell.metadata.get("shows_something"), story
        for output in cell.outputs:
            if output.output_type == "error":
                assert is_explained(output), f"{output.ename}: {output.evalue}\n{story}"


@pytest.mark.parametrize(
    ("name", "old", "new", "effect"),
    [
        ("07-connectors", 'cents = order["cups"]', 'cents = 1000 * order["cups"]', r"\d{3}000 "),
        (
            "07-connectors",
            "set cups = 9 where id = 1 ",
            "set cups = 77 where id = 5 ",
            "'cups': 77",
        ),
        ("09-queues", "tries = 3", "tries = 5", "try 5"),
    ],
)
def test_a_change_after_the_first_run_has_its_effect(name, old, new, effect, tmp_path):
    notebook = read(name)
    cells = code_cells(notebook)
    (index,) = [index for index, cell in enumerate(cells) if old in cell.source]
    changed = copy_of(cells[index], cells[index].source.replace(old, new))
    notebook.cells = [*cells[: index + 1], changed, copy_of(cells[index])]

    *_, before, after, _ = run(notebook, tmp_path).cells

    assert re.search(effect, shown(after)), shown(after)
    assert not re.search(effect, shown(before))


@pytest.mark.parametrize(
    ("name", "old", "new", "later", "effect"),
    [
        ("07-connectors", "orders(1000)", "orders(10)", "agrees with the shop", "agrees with"),
        ("09-queues", "worker_count = 6", "worker_count = 3", "barh", ""),
    ],
)
def test_a_later_cell_works_after_a_change_of_an_early_one(name, old, new, later, effect, tmp_path):
    notebook = read(name)
    cells = code_cells(notebook)
    (changed,) = [cell for cell in cells if old in cell.source]
    (last,) = [index for index, cell in enumerate(cells) if later in cell.source]
    again = [copy_of(changed, changed.source.replace(old, new)), copy_of(cells[last])]
    notebook.cells = [*cells[: last + 1], *again]

    after = run(notebook, tmp_path, "--timeout", str(CELL_SECONDS)).cells

    assert "error" not in [output.output_type for cell in after for output in cell.outputs]
    assert effect in shown(after[-1])
