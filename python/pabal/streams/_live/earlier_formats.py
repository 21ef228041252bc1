"""The first start of a program that began before format 9, and so without the later checks.

It is refused if a check would stop it or change its results, and learns the arguments that keep its
behaviour. These are no edit. Where the records decide, those at both ends of a topic are looked at;
for any other record, the running program names the same argument.
"""

from collections.abc import Callable, Iterator, Set
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import cache, partial
from itertools import compress, islice, product

from pabal._keys.values import is_key
from pabal._rows.changes import Change
from pabal._rows.decoding import decode
from pabal._rows.topic_types import records_at_ends
from pabal._rows.translation import Translator
from pabal.streams._building.changes import IncompatibleProgramError
from pabal.streams._building.collations import check_comparisons
from pabal.streams._building.digests import digests_of, outlines_of
from pabal.streams._building.joined_keys import only_looked_up
from pabal.streams._building.key_match import KeyCheck, KeyMatch
from pabal.streams._building.lineage import Origin, columns_in, key_origins, may_be_null, origin_of
from pabal.streams._building.steps import Ordered, Step, rebuilt
from pabal.streams._building.time_checks import lacking_grace, with_zone_check, without_utc
from pabal.streams._live.clients import Clients
from pabal.tables._expressions.expr import column

__all__ = ["former_digests", "require_arguments"]

_OFFSETS = 10_000  # At each end of a topic.
_MOST_FORMS = 256  # Each step that may have gained an argument doubles their number.
_LOOK_UPS = ("join_table", "join_foreign")

_Rows = Callable[[Step], list[Change]]  # Those of a source.


def require_arguments(program_id: str, steps: Ordered, number: int, clients: Clients) -> None:
    """Raise an `IncompatibleProgramError` with all that a program of this format has to add."""
    rows = cache(partial(_rows_of, clients))
    advice = [
        *(f"pass grace=0 to {verb}() before {step.label}" for step, verb in lacking_grace(steps)),
        *_for_zones(steps, rows),
        *_for_look_ups(steps, rows, number),
        *_for_full_joins(steps, rows),
    ]
    try:
        check_comparisons(steps, clients)
    except ValueError:
        advice.append("pass collation='binary' to Streams()")
    if advice:
        raise IncompatibleProgramError(
            f"{program_id} relies on defaults of the earlier pabal with which it first ran. To go "
            f"on with the same results and state, {'; '.join(dict.fromkeys(advice))}"
        )


def former_digests(steps: Ordered) -> dict[str, str]:
    """Return the digests and outlines of the steps, by those that they had without the advice."""
    advised = {step: former for step in steps if (former := _without_advice(step))}

    def digests(undone: Set[Step]) -> list[str]:
        form = rebuilt(steps, lambda s, to: replace(advised[s] if s in undone else s, inputs=to))
        return [*digests_of(form), *(one.digest for one in outlines_of(form))]

    # The program may have had some of these arguments all along.
    choices = islice(product((True, False), repeat=len(advised)), _MOST_FORMS)
    now, forms = digests(set()), (digests({*compress(advised, one)}) for one in choices)
    return {old: new for form in forms for old, new in zip(form, now, strict=True) if old != new}


def _without_advice(step: Step) -> Step | None:
    """Return a step without an argument that changes its digest, if it has one."""
    options = step.options
    if (time := options.get("time")) is not None and without_utc(time) is not time:
        return replace(step, options={**options, "time": without_utc(time)})
    is_left_on = step.kind in _LOOK_UPS and not options["by_name"]
    if is_left_on and dict(options["key"]).keys() & step.inputs[1].names:
        return replace(step, options={**options, "by_name": True})
    return None


def _for_zones(steps: Ordered, rows: _Rows) -> Iterator[str]:
    for step in steps:
        with suppress(ValueError):  # All times of this source lack a zone.
            if not with_zone_check(step).options.get("needs_zone"):
                continue
            names = columns_in(step.options["time"])
            if not any(_lacks_zone(_value(one, name)) for one in rows(step) for name in names):
                continue
        topic, time = step.options["topic"], step.options["time"]
        yield f"read {topic} with time={time.dt.replace_time_zone('UTC')!r}"


def _lacks_zone(value: object) -> bool:
    with suppress(ValueError):
        return isinstance(value, str) and datetime.fromisoformat(value).tzinfo is None
    return False


def _for_look_ups(steps: Ordered, rows: _Rows, number: int) -> Iterator[str]:
    for join in (step for step in steps if step.kind in _LOOK_UPS):
        checks = join.options.get("checks", ())
        new = (check for check in checks if number < 8 or _is_of_own_kind(join, check))
        if "refusal" in join.options or any(_fails(join.inputs[1], one, rows) for one in new):
            key = join.options["key"]
            parts = [repr(name if repr(one) == repr(column(name)) else one) for name, one in key]
            given = f"[{', '.join(parts)}]" if parts[1:] else parts[0]
            yield f"write left_on={given} in {join.label}, without on= or right_on="


def _is_of_own_kind(join: Step, check: KeyCheck) -> bool:
    """Return whether a join is like that of an employee's boss, which format 8 did not check."""
    origins = [origin_of(side, part) for side in join.inputs for _, part in check.written]
    are_alike = len({frozenset(one.step.names) for one in origins}) == 1
    return join.options["by_name"] and are_alike and all(map(_is_read, origins))


def _fails(table: Step, check: KeyCheck, rows: _Rows) -> bool:
    """Return whether a table has a row whose compared columns are not its key."""
    if KeyMatch(table, check.written).is_ruled_out:
        return True
    source, origins = key_origins(table)[0].step, [origin_of(table, e) for _, e in check.written]
    if not all(one.step is source and _is_read(one) for one in origins):
        return False

    def holds_key(row: Change) -> bool:
        fields = {one.name: _value(row, one.name) for one in origins}
        return any(is_key(each, row.key, row.layout) for each in (fields, [*fields.values()]))

    return not all(holds_key(row) for row in rows(source) if row.key is not None)


def _for_full_joins(steps: Ordered, rows: _Rows) -> Iterator[str]:
    def has_nulls(part: Origin) -> bool:
        if not may_be_null(part) or not _is_read(part) or part.detours:
            return may_be_null(part)
        return any(_value(row, part.name) is None for row in rows(part.step))

    unseen = only_looked_up(steps)
    for join in (step for step in steps if step.kind == "join_tables" and step not in unseen):
        if join.options["how"] == "full" and not join.options.get("pairs_nulls"):
            pairs = zip(*map(key_origins, join.inputs), strict=False)
            if any(all(map(has_nulls, pair)) for pair in pairs):
                yield f"pass nulls_equal=True to {join.label}"


def _is_read(origin: Origin) -> bool:
    return origin.step.kind == "source" and not origin.is_computed


def _value(row: Change, name: str) -> object:
    """Return a column of a row, or with dots a field within one."""
    value: object = row.row
    for part in [name] if name in (row.row or ()) else name.split("."):
        value = value.get(part) if isinstance(value, dict) else None
    return value


def _rows_of(clients: Clients, source: Step) -> list[Change]:
    reading = source.options["key_translator"]
    translator, changes = Translator(reading.registry, reading.key_deserializer), []
    for record in records_at_ends(clients, source.options["topic"], _OFFSETS):
        with suppress(ValueError):  # That record fails by itself.
            changes.append(decode(*translator(record.key, record.value, record.headers)))
    return [change for change in changes if change.row is not None]
