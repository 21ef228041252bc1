"""Resets and deletes groups."""

from __future__ import annotations

import json
from collections.abc import Iterable

from pabal._base.arguments import offset, topic_partition
from pabal._base.plurals import counted
from pabal._console.actions.action import Outcome, action, check_confirmed
from pabal._console.page_request import address
from pabal._console.source import TIMEOUT, Source
from pabal._protocol.descriptions import TopicPartition

__all__ = ["delete_group", "group_address", "plan_text", "reset_group"]


def group_address(group: str, *tab: str, **query: object) -> str:
    """Return the address of a group's page. An empty id, which Kafka allows, is no segment."""
    if group:
        return address("groups", group, *tab, **query)
    return address("groups", nameless=tab[0] if tab else "group", **query)


def plan_text(moves: Iterable[tuple[TopicPartition, int | None, int]]) -> str:
    """Return partitions with their present and their new offsets, as `reset_group` takes them."""
    return json.dumps([(*place, before, after) for place, before, after in moves])


@action("{cluster}.admin().alter_group_offsets({group}, {offsets})", is_dangerous=True)
def reset_group(source: Source, group: str, plan: str) -> Outcome:
    """Commit the offsets of a preview, unless the group has members or has moved since."""
    try:
        moves = {
            TopicPartition(*topic_partition((topic, index))): (before, offset(after))
            for topic, index, before, after in json.loads(plan)
        }
    except TypeError, ValueError, RecursionError:
        raise ValueError("nothing was reset: the preview is damaged; preview again") from None
    with source.admin() as admin:
        if members := admin.describe_group(group, timeout=TIMEOUT).members:
            count = counted(len(members), "member")
            raise ValueError(f"nothing was reset: group {group} has {count}; stop them first")
        committed = admin.list_group_offsets(group, timeout=TIMEOUT)
        for place, (before, _) in moves.items():
            if committed.get(place) != before:
                raise ValueError(
                    f"nothing was reset: group {group} has moved in "
                    f"{place.topic}-{place.partition} since the preview; preview again"
                )
        offsets = {(topic, index): after for (topic, index), (_, after) in moves.items()}
        admin.alter_group_offsets(group, offsets, timeout=TIMEOUT)
    return Outcome(
        f"Reset group {group} in {counted(len(offsets), 'partition', commas=True)}.",
        reset_group.python({"group": group, "offsets": offsets}, source),
        group_address(group),
    )


@action("{cluster}.admin().delete_group({group})", is_dangerous=True)
def delete_group(source: Source, group: str, confirm: str) -> Outcome:
    """Delete a group with its offsets."""
    check_confirmed(group, confirm)
    with source.admin() as admin:
        admin.delete_group(group, timeout=TIMEOUT)
    return Outcome(f"Deleted group {group}.", go=address("groups"))
