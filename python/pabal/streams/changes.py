"""Compares the state that a program needs with the state that its earlier version has left."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Literal, Protocol

from pabal.errors import PabalError

__all__ = ["IncompatibleProgramError", "StateChange"]


class IncompatibleProgramError(PabalError):
    """A changed program cannot use the state of its earlier version."""


class Store(Protocol):
    """The state of one step, as a plan describes it."""

    @property
    def name(self) -> str: ...
    @property
    def definition(self) -> str: ...
    @property
    def fields(self) -> Mapping[str, str]: ...


@dataclass(frozen=True)
class StoreDescription:
    """A `Store` of an earlier version."""

    name: str
    definition: str
    fields: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class StateChange:
    """What happens to one store when a changed program starts.

    Attributes
    ----------
    store : str
        The name of the store.
    kind : {"kept", "new", "unused", "incompatible"}
        A new store starts empty. An unused one stays in the cluster until a reset.
    added, dropped : tuple of str
        Fields of a kept store. Added ones start empty.
    conflict : str
        What an incompatible store was, and what it would be now.

    Examples
    --------
    >>> print(StateChange("stock", "kept", added=("largest",)))
    stock: kept; largest starts empty
    """

    store: str
    kind: Literal["kept", "new", "unused", "incompatible"]
    added: tuple[str, ...] = ()
    dropped: tuple[str, ...] = ()
    conflict: str = ""

    @property
    def details(self) -> str:
        """The fields that change, or the conflict, in words."""
        added = [f"{name} starts empty" for name in self.added]
        dropped = [f"{name} is dropped" for name in self.dropped]
        return self.conflict or ", ".join(added + dropped)

    def __str__(self) -> str:
        return f"{self.store}: {self.kind}" + (f"; {self.details}" if self.details else "")


def compare(old: Iterable[Store], new: Iterable[Store]) -> list[StateChange]:
    """Return the change of each store: those of ``new`` in their order, then the unused ones.

    Examples
    --------
    >>> old = [StoreDescription("stock", "by item"), StoreDescription("visits", "by visitor")]
    >>> [str(change) for change in compare(old, old[:1])]
    ['stock: kept', 'visits: unused']
    """
    earlier = {store.name: store for store in old}
    changes = [_change(earlier.pop(store.name, None), store) for store in new]
    return changes + [StateChange(name, "unused") for name in sorted(earlier)]


def require_compatible(changes: Iterable[StateChange]) -> None:
    """Raise an `IncompatibleProgramError` if one of the stores is incompatible."""
    conflicts = [
        f"the state {change.store} would be lost: {change.conflict}"
        for change in changes
        if change.kind == "incompatible"
    ]
    if conflicts:
        raise IncompatibleProgramError(
            f"{'; '.join(conflicts)}. Give the step another name= to start it empty, or run "
            "`pabal streams reset` to compute all state again from the sources"
        )


def _change(old: Store | None, new: Store) -> StateChange:
    if old is None:
        return StateChange(new.name, "new")
    if old.definition != new.definition:
        conflict = f"it was {old.definition} and is now {new.definition}"
        return StateChange(new.name, "incompatible", conflict=conflict)
    before, after = old.fields, new.fields
    conflicts = [
        f"{name} was {before[name]} and is now {definition}"
        for name, definition in after.items()
        if before.get(name, definition) != definition
    ]
    if conflicts:
        return StateChange(new.name, "incompatible", conflict=", ".join(conflicts))
    added = tuple(name for name in after if name not in before)
    dropped = tuple(name for name in before if name not in after)
    return StateChange(new.name, "kept", added, dropped)
