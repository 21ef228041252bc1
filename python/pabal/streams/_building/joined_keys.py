"""Makes the sources of a join read their keys, so that it compares their values.

Keys that a program does not declare are bytes. Those that would never equal the keys of the other
side are read as columns instead, or the join is refused.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from typing import Any, NamedTuple

from pabal._client.serializing import serializers
from pabal._rows.column_types import Field, Schema
from pabal._rows.json_values import from_json
from pabal.streams._building.key_match import KeyMatch
from pabal.streams._building.key_samples import Sample, SampledKeys
from pabal.streams._building.lineage import (
    CHANGE_KEY,
    Origin,
    is_record_key,
    key_option,
    key_origins,
)
from pabal.streams._building.sources import OPAQUE_KEY
from pabal.streams._building.steps import Step, rebuilt
from pabal.streams._functions.stateless import key_serializer_call

__all__ = ["only_looked_up", "with_joined_keys"]

_SERIALIZERS: dict[object, serializers.Serializer] = {
    serializers.short_deserializer: serializers.short_serializer,
    serializers.integer_deserializer: serializers.integer_serializer,
    serializers.long_deserializer: serializers.long_serializer,
    from_json: serializers.json_serializer,
}


class _Side(NamedTuple):
    """The key of one side of a join: columns, or the bytes of these sources' keys."""

    columns: Schema = ()
    sources: tuple[Step, ...] = ()
    read: tuple[Step, ...] = ()  # The source that a join has made read these columns.


def with_joined_keys(
    steps: Mapping[Step, list[int]], sample_of: Callable[[Step], Sample]
) -> list[Step]:
    """Return the steps of `Steps.ordered`, with sources that read the keys which joins compare.

    Raises
    ------
    ValueError
        If the keys of a topic cannot equal those of the other side, or if ``on`` names a column
        of a table that is not its key.
    """
    program = _Program(steps, sample_of)
    joins = [step for step in steps if step.kind.startswith("join")]
    # Decoding a source's keys for one join changes them for its other joins, so repeat.
    while any(map(program.adapt, joins)):
        pass
    for join in only_looked_up(steps):
        program.changed[join] = {"pairs_nulls": True}
    return [*rebuilt(steps, program.checked)]


def only_looked_up(steps: Mapping[Step, list[int]]) -> list[Step]:
    """Return the joins by key whose rows with a null key reach no result, since none matches."""
    listed, read = [*steps], {index for inputs in steps.values() for index in inputs}
    shown = {
        index for index, step in enumerate(listed) if index not in read or step.kind == "table"
    }
    for index, step in reversed([*enumerate(listed)]):
        inputs, how = steps[step], step.options.get("how")
        if step.kind.startswith("join") and step.kind != "join_streams" and how != "full":
            inputs = [] if (step.kind, how) == ("join_tables", "inner") else inputs[:1]
        shown.update(inputs if index in shown else ())
    return [one for i, one in enumerate(listed) if one.kind == "join_tables" and i not in shown]


class _Program:
    """The steps of a program, and the options that its joins change."""

    def __init__(
        self, steps: Mapping[Step, list[int]], sample_of: Callable[[Step], Sample]
    ) -> None:
        listed = list(steps)
        self._inputs = {step: [listed[index] for index in steps[step]] for step in steps}
        self._keys = cache(lambda source: SampledKeys(source, sample_of(source)))
        self.changed: dict[Step, dict[str, Any]] = {}

    def adapt(self, join: Step) -> bool:
        """Let one more source of a join read its keys. Return whether one had to."""
        given = (key_option(join), join.options.get("right_key"))
        sides = [self._side(*each) for each in zip(self._inputs[join], given, strict=True)]
        by_name = join.options.get("by_name") or not given[0] or is_record_key(given[0])
        for side, other in (sides, sides[::-1]):
            for source in side.sources:
                keys, others = self._keys(source), [self._keys(one) for one in other.sources]
                options = (
                    keys.options_beside(others)
                    if others
                    else keys.options(other.columns, by_name=by_name)
                )
                self.changed[source] = self.changed.get(source, {}) | options
                if options.get("key"):
                    return True
        return False

    def checked(self, step: Step, inputs: tuple[Step, ...]) -> Step:
        """Return a step with inputs whose keys are known, unless these show that a check fails."""
        if refusal := step.options.get("refusal"):
            raise ValueError(refusal)
        for check in step.options.get("checks", ()):
            table = inputs[check.side]
            source = key_origins(table)[0].step
            is_unread = source.kind == "source" and not table.shape.key
            declared = self._keys(source).declared_names if is_unread else []
            key = [Origin(source, name) for name in declared]
            if KeyMatch(table, check.written, key).is_ruled_out:
                raise ValueError(check.message)
        return replace(self._adapted(step), inputs=inputs)

    def _adapted(self, step: Step) -> Step:
        """Return a source with its new options, or a sink that writes keys as they were read."""
        if step.kind == "sink" and step.call is None:
            for source in self._side(step, None).read:
                options = self.changed[source]
                if serializer := _SERIALIZERS.get(options["key_translator"].key_deserializer):
                    call = key_serializer_call(serializer, options["key"], step.options["topic"])
                    return replace(step, call=call)
        changed = self.changed.get(step)
        return replace(step, options={**step.options, **changed}) if changed else step

    def _side(self, step: Step, key: Any) -> _Side:
        if key and not is_record_key(key):
            return _Side(tuple(Field(name, step.type_of(part)) for name, part in key))
        if step.kind == "source":
            if found := self.changed.get(step, {}).get("key"):
                return _Side(found, read=(step,))
            if step.options["is_key_declared"]:
                return _Side(step.shape.key or OPAQUE_KEY)
            return _Side(sources=(step,))
        if step.kind == "merge" and step.shape.is_table:
            return _Side(step.shape.key)
        if step.kind == "merge":
            sides = [self._side(one, None) for one in self._inputs[step]]
            columns = next((side.columns for side in sides if side.columns), ())
            return _Side(columns, tuple(one for side in sides for one in side.sources))
        return self._side(
            self._inputs[step][0], key_option(step) if step.kind in CHANGE_KEY else None
        )
