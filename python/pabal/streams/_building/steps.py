"""The steps of a program as it is written. ``cpp/bindings/streams/step_object.cc`` reads them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakValueDictionary

from pabal import _core
from pabal._host.cells import Run, current_run
lazy from pabal._rows.column_types import Type
lazy from pabal.streams._functions.keyed import KeyedCall
lazy from pabal.streams._functions.stateless import Call
lazy from pabal.tables._expressions.expr import Expr

_PASS_KEY_ON = ("select", "filter", "call", "explode", "join_foreign")


@dataclass(eq=False)
class Step:
    """A step that the engine has checked; see ``cpp/streams/program.h``. It never changes."""

    kind: str
    label: str
    inputs: tuple[Step, ...] = ()
    options: Mapping[str, Any] = field(default_factory=dict)
    name: str = ""  # Of its state; the engine derives one if this is empty.
    call: Call | KeyedCall | None = None
    shape: _core.Shape = field(init=False)

    def __post_init__(self) -> None:
        self.shape = _core.shape_of(self, [step.shape for step in self.inputs])

    @cached_property
    def names(self) -> list[str]:
        """The names of the columns."""
        return [column.name for column in self.shape.schema]

    def type_of(self, value: Expr) -> Type:
        """Return the type of an expression over the rows of this step."""
        options = {"columns": [("value", value)], "keeps_others": False}
        return Step("select", self.label, (self,), options).shape.schema[0].type


Ordered = Mapping[Step, list[int]]  # See `Steps.ordered`.


def rebuilt(steps: Ordered, make: Callable[[Step, tuple[Step, ...]], Step]) -> Ordered:
    """Return what ``make`` returns for each step and the new versions of its inputs."""
    made: list[Step] = []
    for step, inputs in steps.items():
        made.append(make(step, tuple(made[index] for index in inputs)))
    return dict(zip(made, steps.values(), strict=True))


class _End(NamedTuple):
    """A step that has an effect of its own: a sink, a named table or a `peek`."""

    step: Step
    run: Run

    @property
    def target(self) -> tuple[str, str]:
        """The kind and the topic, name or label."""
        return self.step.kind, self.step.name or self.step.label


class Steps:
    """The ends of a program. It consists of them and of the steps that they read."""

    def __init__(self) -> None:
        self._ends: list[_End] = []
        self._by_definition: WeakValueDictionary[object, Step] = WeakValueDictionary()
        # For an end whose rows have `Node.copies`, the one that takes its place.
        self.without_copies: WeakKeyDictionary[Step, Step] = WeakKeyDictionary()
        self._keyed: WeakKeyDictionary[Step, Step] = WeakKeyDictionary()

    def add(self, step: Step) -> Step:
        """Return ``step``, or an equal one that was written before, whose state it shares."""
        run = current_run()
        if run.is_cell:
            self._ends = [end for end in self._ends if not run.repeats(end.run)]
        definition = (step.kind, repr(step.options), step.name, *map(id, (step.call, *step.inputs)))
        return self._by_definition.setdefault(definition, step)

    def add_keyed_join(self, step: Step, by_key: Step) -> None:
        """Note the version of a join in which full joins pair their groups of nulls."""
        self._keyed[step] = by_key

    def with_joined_key(self, step: Step) -> Step:
        """Return a table whose full join keeps the key of its sides, for a step that needs it."""
        if step in self._keyed:
            return self._keyed[step]
        if not step.shape.is_table or step.kind not in _PASS_KEY_ON:
            return step
        first, *others = step.inputs
        if (keyed := self.with_joined_key(first)) is first:
            return step
        self._keyed[step] = self.add(replace(step, inputs=(keyed, *others)))
        return self._keyed[step]

    def add_end(self, step: Step) -> None:
        """Keep a step of `add` in the program, in place of the one that it is a new version of."""
        new = _End(step, current_run())
        kept = []
        for old in self._ends:
            if old.target != new.target:
                kept.append(old)
            elif step.kind != "table":
                # Several branches may write to one topic.
                if not new.run.repeats(old.run) and old != new:
                    kept.append(old)
            elif old.step is not step and not _may_redefine(new.run, old.run):
                raise ValueError(f"two tables are named {step.name!r}; give one another name")
        self._ends = [*kept, new]

    def ordered(self, *ends: Step, replaced: Mapping[Step, Step] | None = None) -> Ordered:
        """Return the steps that ``ends`` need, by default all, with the indexes of their inputs."""
        if replaced is None and self.without_copies:
            read = {one for step in self.ordered(*ends, replaced={}) for one in step.inputs}
            replaced = {old: new for old, new in self.without_copies.items() if old not in read}
        tables = {end.step.name: end.step for end in self._ends if end.step.kind == "table"}
        inputs: dict[Step, list[int]] = {}
        indexes: dict[Step, int] = {}
        visiting: set[Step] = set()

        def visit(step: Step) -> int:
            # A step of a cell that was not run again reads the new version of a table.
            newest = tables.get(step.name, step) if step.kind == "table" else step
            if newest not in visiting:
                step = (replaced or {}).get(newest, newest)
            if step not in indexes:
                visiting.add(step)
                inputs[step] = [visit(source) for source in step.inputs]
                visiting.discard(step)
                indexes[step] = len(indexes)
            return indexes[step]

        for end in ends or [end.step for end in self._ends]:
            visit(end)
        # A function must not run for both forms of a full join.
        twice = {
            step: self._keyed[step]
            for step in inputs
            if step.call and self._keyed.get(step) in inputs
        }
        return self.ordered(*ends, replaced={**(replaced or {}), **twice}) if twice else inputs


def _may_redefine(new: Run, old: Run) -> bool:
    return new.repeats(old) or (new.is_cell and new != old)
