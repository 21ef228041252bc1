"""What the steps of a promotion and a fail-over are given, and what they report."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from pabal.admin._links.broker_status import Survey
from pabal.admin._links.session import Session

__all__ = ["Note", "Problem", "Remark", "Switch", "texts_of"]


@dataclass(frozen=True)
class Remark:
    """A line of a report."""

    text: str


class Problem(Remark):
    """Something that is lost, repeated or left behind unless the operator acts."""


class Note(Remark):
    """Something that the operator should know, but that may need no action."""


def texts_of(remarks: Iterable[Remark], kind: type[Remark]) -> tuple[str, ...]:
    """The texts of one kind of remarks, each once.

    Examples
    --------
    >>> texts_of([Note("a"), Problem("b"), Note("a")], Note)
    ('a',)
    """
    return tuple(dict.fromkeys(one.text for one in remarks if isinstance(one, kind)))


@dataclass(frozen=True)
class Switch:
    """A promotion or a fail-over that moves the writes of ``topics`` to their copies.

    Attributes
    ----------
    here : Session
        The cluster that holds the copies.
    source : Session or None
        None in a fail-over, and if the operator cannot log in at a source that is not sealed.
    found : Survey
        The copies before they accept writes.
    is_all : bool
        Whether the whole link moves.
    """

    here: Session
    source: Session | None
    link: str
    topics: Collection[str]
    found: Survey
    is_all: bool
    is_planned: bool
    is_dry_run: bool
