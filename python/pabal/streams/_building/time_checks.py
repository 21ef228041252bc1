"""Asks for what only a program's author knows about time: the grace of windows, and zones."""

import time
from collections.abc import Iterator
from dataclasses import replace

from pabal.streams._building.steps import Ordered, Step
from pabal.tables._expressions.expr import Expr
from pabal.tables._expressions.functions import record

__all__ = ["is_outside_utc", "lacking_grace", "require_grace", "with_zone_check", "without_utc"]


def require_grace(steps: Ordered) -> None:
    """Raise a `ValueError` for the first step of `lacking_grace`."""
    for step, verb in lacking_grace(steps):
        raise ValueError(
            f"{step.label} needs grace= to run on a cluster: tell {verb}() how far out of "
            "order rows may arrive, as in grace='1m'; rows that come later become dead letters"
        )


def lacking_grace(steps: Ordered) -> Iterator[tuple[Step, str]]:
    """Yield each window without ``grace=`` whose rows may come out of order, and its method."""
    for step in steps:
        if step.options.get("lacks_grace") and any(map(_may_be_out_of_order, step.inputs)):
            yield step, {"aggregate": "window", "over": "over"}.get(step.kind, "join")


def _may_be_out_of_order(step: Step) -> bool:
    if step.kind == "source":
        return repr(step.options["time"]) != repr(record.processing_time)
    is_window = step.options.get("window") in ("tumbling", "hopping", "sliding", "session")
    if is_window and not step.options["emits_updates"]:
        return False
    inputs = step.inputs[:1] if step.kind == "join_table" else step.inputs
    return any(map(_may_be_out_of_order, inputs))


def is_outside_utc() -> bool:
    """Return whether a time without a zone is ambiguous, as `Topic.write` takes it for local."""
    return bool(time.timezone or time.altzone)


def without_utc(time: Expr) -> Expr:
    """Return a source's time as it was before its author named UTC as its zone."""
    names_utc = time._function == "dt.replace_time_zone" and repr(time).endswith('("UTC")')
    return time._arguments[0] if names_utc else time


def with_zone_check(step: Step) -> Step:
    """Return a source that refuses ambiguous times, or raise a `ValueError` if all of them are."""
    if step.kind != "source" or step.options["time"] is None or not is_outside_utc():
        return step
    written = repr(step.options["time"])
    names_zone = "replace_time_zone(" in written or "time_zone=" in written
    parses_no_zone = "%d" in written and "z" not in {part[:1] for part in written.split("%")}
    if step.type_of(step.options["time"]).form == "local" or (parses_no_zone and not names_zone):
        raise ValueError(
            f"the times of {step.options['topic']} have no time zone; name it, as in "
            f"time={written}.dt.replace_time_zone('UTC')"
        )
    if names_zone or step.call:
        return step
    return replace(step, options={**step.options, "needs_zone": True})
