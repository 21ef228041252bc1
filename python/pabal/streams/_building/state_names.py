"""Names the state of steps over tables, where the usual name is taken or too long."""

import contextlib
from collections import Counter
from dataclasses import replace

from pabal import _core
from pabal.streams._building.digests import distinct_digests_of
from pabal.streams._building.steps import Ordered, Step, rebuilt

__all__ = ["with_distinct_names"]

_HAVE_STATE = ("aggregate", "explode", "join_tables", "join_foreign")
_LONGEST = 200  # With the program's id. The rest of a topic's 249 letters is for suffixes.
_KEPT_LETTERS = 60


def with_distinct_names(steps: Ordered, program_id: str) -> Ordered:
    """Add its digest to the name of each such step, if the engine refuses the usual names.

    All namesakes get one, so that their order does not matter. An edit changes the name, so it is
    only for state that can be computed again: that which has no stream before or after it.
    """
    with contextlib.suppress(ValueError):  # Another mistake is raised again by the real plan.
        _core.make_plan(program_id, [*steps], [*steps.values()], "", bool)
        return steps
    digests = dict(zip(steps, distinct_digests_of(steps), strict=True))
    counts = Counter(step.shape.name for step in steps if step.kind in (*_HAVE_STATE, "table"))
    of_tables: set[Step] = set()
    feeding_streams: set[Step] = set()
    for step in reversed([*steps]):
        if not step.shape.is_table or step in feeding_streams:
            feeding_streams.update(step.inputs)

    def named(written: Step, inputs: tuple[Step, ...]) -> Step:
        step = replace(written, inputs=inputs)
        if step.shape.is_table and of_tables.issuperset(inputs):
            name, is_taken = step.shape.name, counts[written.shape.name] > 1
            is_long = len(f"{program_id}{name}".encode()) > _LONGEST
            if (
                step.kind in _HAVE_STATE
                and (is_taken or is_long)
                and written not in feeding_streams
            ):
                step = replace(step, name=f"{name[:_KEPT_LETTERS]}-{digests[written][:8]}")
            of_tables.add(step)
        return step

    return rebuilt(steps, named)
