"""Checks that the installed package offers everything that promised.txt lists."""

from __future__ import annotations

import ast
import pkgutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from surface.offered import offered

PROMISED = Path(__file__).with_name("promised.txt").read_text(encoding="utf-8").splitlines()

# Corrected promises, as the test prints them, each with the reason.
CORRECTED: dict[str, str] = {
    **dict.fromkeys(
        (f"python pabal.Streams.{name}: idle is 1 by default" for name in ("stream", "table")),
        "records that came in order were late after an outage of their sender",
    ),
    **dict.fromkeys(
        (
            f"python pabal.streams.{name}.table: history is Ellipsis by default"
            for name in ("Flow", "Stream", "Table")
        ),
        "a day's history undid the history=None of the source",
    ),
}


@pytest.fixture(scope="module")
def broken() -> list[str]:
    """The promises that the installed package breaks."""
    lines = set(offered())
    signatures = dict(split(line) for line in lines)
    found = []
    for line in PROMISED:
        name, signature = split(line)
        if is_importable(line) if line.startswith("import ") else line in lines:
            continue
        if line.startswith("import ") or name not in signatures:
            found.append(line)
        elif signature and signatures[name]:
            found += [f"{name}: {use}" for use in lost_uses(signature, signatures[name])]
    return found


def test_every_promise_is_kept(broken: list[str]) -> None:
    wrong = [promise for promise in broken if promise not in CORRECTED]
    assert not wrong, "\n".join(["an earlier release promised:", *wrong])


def test_corrections_are_still_needed(broken: list[str]) -> None:
    assert [promise for promise in CORRECTED if promise not in broken] == []


def test_a_signature_may_grow() -> None:
    old = "(topic, value=None, *, key=None)"
    assert list(lost_uses(old, "(topic=0, value=None, key=None, *more, new=1)")) == []
    assert list(lost_uses(old, "(value=None, *, topic, key=0, new)")) == [
        "argument 1 is topic",
        "argument 2 is value",
        "key is None by default",
        "works without new",
    ]
    assert list(lost_uses(old, "(topic, value=None)")) == ["takes key", "key is None by default"]


def is_importable(line: str) -> bool:
    """Whether ``import module`` or ``import module:name`` works, wherever the code is now."""
    module, _, name = line.removeprefix("import ").partition(":")
    try:
        pkgutil.resolve_name(f"{module}:{name}")
    except (ImportError, AttributeError):
        return False
    return True


def split(line: str) -> tuple[str, str]:
    """Splits a line into its subject and, for a function, the signature."""
    name, opening, rest = line.partition("(") if line.startswith("python ") else (line, "", "")
    return name, opening + rest


def lost_uses(promised: str, now: str) -> Iterator[str]:
    """Ways to call a function that no longer work."""
    uses, required = uses_of(promised)
    left, required_now = uses_of(now)
    yield from (use for use in uses if use not in left)
    yield from (f"works without {name}" for name in required_now if name not in required)


def uses_of(signature: str) -> tuple[list[str], list[str]]:
    """Facts that callers rely on, and the names of the required parameters."""
    function = ast.parse(f"def function{signature}: ...").body[0]
    assert isinstance(function, ast.FunctionDef)
    given = function.args
    by_place = given.posonlyargs + given.args
    defaults = [None] * (len(by_place) - len(given.defaults)) + given.defaults + given.kw_defaults
    uses = [f"argument {place} is {one.arg}" for place, one in enumerate(by_place, 1)]
    uses += [f"takes {one.arg}" for one in given.args + given.kwonlyargs]
    uses += [f"takes any {one.arg}" for one in (given.vararg, given.kwarg) if one]
    required = []
    for one, default in zip(by_place + given.kwonlyargs, defaults, strict=True):
        if default is None:
            required.append(one.arg)
        else:
            uses.append(f"{one.arg} is {ast.unparse(default)} by default")
    return uses, required
