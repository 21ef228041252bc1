"""Compares the state that a program needs with the state that its earlier version has left."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from typing import Literal, NamedTuple

from pabal import _core
from pabal.errors import PabalError
from pabal.streams._building import stored_keys
from pabal._rows.column_types import Field, Schema, Type

__all__ = ["IncompatibleProgramError", "StateChange"]

# The beginnings of definitions; see cpp/streams/describe_store.cc.
_OF_OVER = "for each row, "
_OF_SINK = "the keys that were written"
# In the history of a sink's store: a version without it has run, so it does not know all keys.
_GAP = "gap"


class IncompatibleProgramError(PabalError):
    """A changed program cannot use the state of its earlier version."""

    __module__ = "pabal.streams"


class FieldHistory(NamedTuple):
    """What a field was in earlier versions, whose rows may still be stored."""

    is_added: bool = False  # Rows that lack it get its default.
    definitions: tuple[str, ...] = ()


@dataclass(frozen=True)
class StoreDescription:
    """The state of one step, as a version of a program leaves it."""

    name: str
    definition: str
    fields: Mapping[str, str] = field(default_factory=dict)
    # See `stored_keys.spellings`. None for format 1, which had only texts.
    key_spellings: Sequence[str] | None = None
    history: Mapping[str, FieldHistory] = field(default_factory=dict)
    # The types and defaults of the fields. Only the running version knows them.
    schema: Schema = field(default=(), compare=False)


@dataclass(frozen=True)
class StateChange:
    """What happens to one store when a changed program starts.

    Attributes
    ----------
    store : str
        The name of the store.
    kind : {"kept", "new", "recomputed", "unused", "outdated", "incompatible"}
        A new store starts empty, and a recomputed one is filled again from the tables that it
        comes from. An unused one stays in the cluster until a reset. An outdated one does not have
        what the program would have computed, and needs a reset or ``keep_results=True``.
    added, dropped : tuple of str
        Fields of a kept store. A nested one has a name such as ``address.zip``.
    conflict : str
        What an incompatible store was and would be now, or why a store is outdated.
    defaulted : tuple of str
        The added fields whose default the stored rows get. The others start empty.

    Examples
    --------
    >>> print(StateChange("stock", "kept", added=("largest",)))
    stock: kept; largest starts empty
    """

    store: str
    kind: Literal["kept", "new", "recomputed", "unused", "outdated", "incompatible"]
    added: tuple[str, ...] = ()
    dropped: tuple[str, ...] = ()
    conflict: str = ""
    defaulted: tuple[str, ...] = ()

    @property
    def details(self) -> str:
        """The fields that change, or the conflict, in words."""
        added = [
            f"{name} {'gets its default' if name in self.defaulted else 'starts empty'}"
            for name in self.added
        ]
        dropped = [f"{name} is dropped" for name in self.dropped]
        return self.conflict or ", ".join([*added, *dropped])

    def __str__(self) -> str:
        return f"{self.store}: {self.kind}" + (f"; {self.details}" if self.details else "")


class Continuation(NamedTuple):
    """How a plan goes on with the state of earlier versions."""

    plan: _core.Plan  # The one to run.
    changes: list[StateChange]
    stores: list[StoreDescription]  # For the next version.


def continuation(
    old: Iterable[StoreDescription],
    plan: _core.Plan,
    read_changelog: Callable[[str], Iterable[stored_keys.Entry]],
) -> Continuation:
    """Compare a plan with the stores of earlier versions.

    A changelog is read only if its keys were texts, and are now dates, times or UUIDs.
    """
    earlier = {store.name: store for store in old}
    kept = [(store, earlier[store.name]) for store in plan.stores if store.name in earlier]
    # The rule holds for the whole program, because joined steps must agree on it.
    keeps_digits = any(
        store.definition == before.definition
        and stored_keys.had_digits(store.keys, before.key_spellings)
        for store, before in kept
    )
    stores = [
        StoreDescription(
            store.name,
            store.definition,
            store.fields,
            stored_keys.spellings(store.keys, keeps_digits=keeps_digits),
            schema=store.schema,
        )
        for store in plan.stores
    ]
    changes = compare(earlier.values(), stores)
    for index, store in enumerate(plan.stores):
        change, new = changes[index], stores[index]
        if change.kind == "kept":
            before = earlier[store.name]
            stores[index] = replace(new, history=_history(before, new))
            spellings = before.key_spellings, new.key_spellings or ()
            if conflict := stored_keys.conflict(plan, store, *spellings, read_changelog):
                change = StateChange(store.name, "incompatible", conflict=conflict)
        changes[index] = change
    histories = {store.name: dict(store.history) for store in stores}
    stores += [
        replace(store, history={_GAP: FieldHistory()})
        for store in earlier.values()
        if store.name not in histories and store.definition.startswith(_OF_SINK)
    ]
    return Continuation(_core.continue_plan(plan, histories, keeps_digits), changes, stores)


def compare(old: Iterable[StoreDescription], new: Iterable[StoreDescription]) -> list[StateChange]:
    """Return the change of each store: those of ``new`` in their order, then the unused ones.

    Examples
    --------
    >>> old = [StoreDescription("stock", "by item"), StoreDescription("visits", "by visitor")]
    >>> [str(change) for change in compare(old, old[:1])]
    ['stock: kept', 'visits: unused']
    """
    earlier = {store.name: store for store in old}
    stores = list(new)
    changes = [_change(earlier.pop(store.name, None), store) for store in stores]
    changes = [_unless_moved(change, stores) for change in changes]
    return changes + [StateChange(name, "unused") for name in sorted(earlier)]


def as_recomputed(changes: Iterable[StateChange], stores: Set[str]) -> list[StateChange]:
    """Return the changes after some stores were computed again."""
    return [StateChange(one.store, "recomputed") if one.store in stores else one for one in changes]


def require_compatible(changes: Sequence[StateChange]) -> None:
    """Raise an `IncompatibleProgramError` if one of the stores is incompatible or outdated."""
    lost = [one for one in changes if one.kind == "incompatible"]
    if conflicts := [f"the state {one.store} would be lost: {one.conflict}" for one in lost]:
        raise IncompatibleProgramError(
            f"{'; '.join(conflicts)}. Give the step another name= and start it empty with "
            "keep_results=True, or run `pabal streams reset` to compute all state again"
        )
    if outdated := next((one for one in changes if one.kind == "outdated"), None):
        raise IncompatibleProgramError(
            f"the results of {outdated.store} would be wrong: {outdated.conflict}. Run `pabal "
            "streams reset` to compute all results from the records that the sources still have, "
            "or start with keep_results=True to go on with the results so far"
        )


def _change(old: StoreDescription | None, new: StoreDescription) -> StateChange:
    if old is None:
        return StateChange(new.name, "new")
    if old.definition != new.definition:
        conflict = f"it was {old.definition} and is now {new.definition}"
        return StateChange(new.name, "incompatible", conflict=conflict)
    before, after = old.fields, new.fields
    declared = {one.name: one for one in new.schema}
    added = {name: declared.get(name) for name in after if name not in before}
    dropped = [name for name in before if name not in after]
    conflicts = []
    for name in (name for name in after if before.get(name, after[name]) != after[name]):
        earlier = _type_in(before[name], after[name], declared[name]) if name in declared else None
        if earlier is None or not _converts(name, earlier, declared[name].type, added, dropped):
            conflicts.append(f"{name} was {before[name]} and is now {after[name]}")
    if conflicts:
        return StateChange(new.name, "incompatible", conflict=", ".join(conflicts))
    defaulted = tuple(name for name, one in added.items() if one and one.default_json is not None)
    return StateChange(new.name, "kept", tuple(added), tuple(dropped), "", defaulted)


def _unless_moved(change: StateChange, stores: Iterable[StoreDescription]) -> StateChange:
    """Steps of `over` with one key and frame are numbered, so a new one can displace another."""
    for store in stores:
        is_next = store.name.startswith(f"{change.store.rstrip('0123456789').removesuffix('-')}-")
        moved = [name for name in change.dropped if name in store.fields and " over " in name]
        if moved and is_next and store.definition.startswith(_OF_OVER):
            conflict = f"a new over() would take the place of {moved[0]}"
            return StateChange(change.store, "incompatible", conflict=conflict)
    return change


def _type_in(earlier: str, definition: str, declared: Field) -> Type | None:
    """The type with which an earlier definition ends, if nothing else has changed."""
    start = definition.removesuffix(_core.stored_text(declared.type))
    return _core.stored_type(earlier[len(start) :]) if earlier.startswith(start) else None


def _converts(
    path: str, old: Type, new: Type, added: dict[str, Field | None], dropped: list[str]
) -> bool:
    """Whether the engine can convert stored values. Collects the nested fields that differ."""
    if old.kind == new.kind == "list":
        return _converts(path, old.fields[0].type, new.fields[0].type, added, dropped)
    if not old.kind == new.kind == "structure":
        return _core.stored_text(old) == _core.stored_text(new)
    earlier = {one.name: one.type for one in old.fields}
    for one in new.fields:
        if one.name in earlier:
            if not _converts(f"{path}.{one.name}", earlier.pop(one.name), one.type, added, dropped):
                return False
        elif one.is_required and one.default_json is None:
            return False
        else:
            added[f"{path}.{one.name}"] = one
    dropped += [f"{path}.{name}" for name in earlier]
    return True


def _history(old: StoreDescription, new: StoreDescription) -> dict[str, FieldHistory]:
    history = {_GAP: FieldHistory()} if _GAP in old.history and not new.schema else {}
    for one in new.schema:
        is_added, definitions = old.history.get(one.name, FieldHistory())
        if one.default_json is not None and not is_added:
            # A table stores all its columns, so a required one that a row lacks was added.
            is_whole = new.definition.startswith("a table") and one.is_required
            is_added = is_whole or one.name not in old.fields
        current = new.fields[one.name]
        earlier = {*definitions, old.fields.get(one.name, current)} - {current}
        if is_added or earlier:
            history[one.name] = FieldHistory(is_added, tuple(sorted(earlier)))
    return history
