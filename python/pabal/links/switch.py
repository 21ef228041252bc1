"""What the steps of a promotion, a fail-over and a fail-back are given, and what they report."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from pabal.descriptions import TopicPartition
from pabal.links.broker_status import Survey
from pabal.links.session import Session

__all__ = ["Note", "Problem", "Remark", "Rollback", "Switch"]


@dataclass(frozen=True)
class Remark:
    """A line of a report."""

    text: str


class Problem(Remark):
    """Something that is lost, repeated or left behind unless the operator acts."""


class Note(Remark):
    """Something that the operator should know, but that may need no action."""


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


@dataclass(frozen=True)
class Rollback:
    """Topics that accepted writes and are copies again, after a fail-back or a drill.

    Attributes
    ----------
    session : Session
        The cluster whose logs were cut. ``link`` copies to it.
    starts : mapping
        The first offset that was cut off, for each partition that was cut.
    """

    session: Session
    link: str
    topics: Collection[str]
    starts: Mapping[TopicPartition, int]
