"""Removes all that a program has left behind, so that its next start begins anew."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pabal import _core, errors
from pabal._base.plurals import counted
from pabal._base.real_time import is_true_by, monotonic
from pabal._protocol.partitions import TopicPartition
from pabal.admin._internal_topics import creation
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import (
    PARTITIONS,
    TOPIC_CONFIG,
    ProgramTopic,
    Version,
    internal_topics,
)
from pabal.streams._live.state_folders import used_folders

__all__ = ["Leftovers"]


@dataclass(frozen=True)
class Leftovers:
    """What a reset removes. Sources and sinks stay as they are.

    Attributes
    ----------
    positions : tuple of TopicPartition
        The partitions for which the program's group has committed an offset.
    topics : tuple of str
        The internal topics, of earlier versions too.
    folders : tuple of Path
        The state on this machine. That on other machines is discarded when it is opened next.
    """

    positions: tuple[TopicPartition, ...]
    topics: tuple[str, ...]
    folders: tuple[Path, ...]


def reset(clients: Clients, plan: _core.Plan, *, dry_run: bool = False) -> Leftovers:
    """Remove the positions, internal topics and local state of a program, and return them.

    Raises
    ------
    pabal.errors.NonEmptyGroupError
        If an instance is running.
    """
    admin = clients.admin
    if members := clients.member_count(plan.id):
        instances = counted(members, "instance")
        raise errors.NonEmptyGroupError(
            f"{plan.id} cannot be reset while it runs: stop its {instances} first. An instance "
            "that was killed counts until its session_timeout_ms has passed"
        )
    existing = set(admin.list_topics())
    listing = ProgramTopic(clients, plan.id, existing)
    internal = {*listing.topics, *(topic.name for topic in internal_topics(plan))}
    # The listing goes last, so that a reset that was interrupted can be repeated.
    is_left_by_reset = listing.outputs and not listing.stores
    names = sorted(internal) if is_left_by_reset else [*sorted(internal), listing.name]
    topics = [name for name in names if name in existing]
    found = Leftovers(
        tuple(sorted(admin.list_group_offsets(plan.id))),
        tuple(topics),
        tuple(used_folders(clients, plan.id)),
    )
    if dry_run:
        return found
    with contextlib.suppress(errors.GroupIdNotFoundError):
        admin.delete_group(plan.id)
    for folder in found.folders:
        shutil.rmtree(folder)
    delete_topics(clients, topics)
    if not is_left_by_reset and (version := listing.version) and (outputs := listing.outputs):
        # So that the next start deletes the rows of these outputs that it does not compute again.
        creation.create(clients, listing.name, PARTITIONS, TOPIC_CONFIG)
        anew = ProgramTopic(clients, plan.id, set())
        anew.set_followed(listing.spellings, listing.partitioners)
        anew.set_version(Version([], version.sources), outputs)
    return found


def delete_topics(clients: Clients, topics: Sequence[str]) -> None:
    """Delete topics in their order, and wait until a start would not find them in the metadata."""
    admin = clients.admin
    for name in topics:
        with contextlib.suppress(errors.UnknownTopicOrPartitionError):
            admin.delete_topic(name, force=True)
    is_true_by(monotonic() + clients.timeout, lambda: set(topics).isdisjoint(admin.list_topics()))
