"""Names the programs and sinks whose results outlast the records that a cut removes."""

from collections.abc import Collection, Iterator, Mapping

from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links.broker_status import name_of
from pabal.admin._links.commit_log import CHECKPOINT, SUFFIX
from pabal.admin._links.session import Session, listed
from pabal.admin._links.truncation import Cut

__all__ = ["programs_beyond", "sinks_beyond"]

_OFFSET_OF_TARGET = "pabal:target"  # See pabal.connect._offsets.


def programs_beyond(
    session: Session, cuts: Mapping[TopicPartition, Cut], linked: Collection[str]
) -> tuple[str, ...]:
    """Return a note for each program that has read into the cuts, before its group is set back.

    A program whose own topics are ``linked`` gets its state from the other cluster.
    """
    return tuple(
        f"program {group} has processed records that are removed, and its state and results keep "
        f"them until `pabal streams reset`: {places}"
        for group, metadata, places in _groups_beyond(session, cuts)
        if CHECKPOINT.search(metadata) and group + SUFFIX not in linked
    )


def sinks_beyond(session: Session, cuts: Mapping[TopicPartition, Cut]) -> tuple[str, ...]:
    """Return a note for each sink that has stored offsets of a drill in its target."""
    return tuple(
        f"sink {group.removeprefix('connect-')} has written to its target during the drill. If the "
        "source's sink has the same target, it skips or repeats records: delete these from the "
        f"target, and set that sink's offsets back to them: {places}"
        for group, metadata, places in _groups_beyond(session, cuts)
        if metadata.startswith(_OFFSET_OF_TARGET)
    )


def _groups_beyond(
    session: Session, cuts: Mapping[TopicPartition, Cut]
) -> Iterator[tuple[str, str, str]]:
    """Yield each group with offsets beyond the cuts, the metadata of one, and those cuts."""
    names = [one.id for one in requests.groups.list_all(session.admin)] if cuts else []
    committed = requests.group_offsets.committed_of_each(session.admin, names).found
    for group, offsets in sorted(committed.items()):
        beyond = sorted(at for at in cuts.keys() & offsets if offsets[at].offset > cuts[at].start)
        if beyond:
            places = [f"{name_of(at)} from offset {cuts[at].start}" for at in beyond]
            yield group, offsets[beyond[0]].metadata, listed(places, ", ")
