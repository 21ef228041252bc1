"""Resets and deletes groups."""

import json
from collections.abc import Iterable

from pabal._base.arguments import offset, topic_partition
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._console.actions.action import Outcome, action, check_confirmed, on_group
from pabal._console.page_request import address
from pabal._console.readings.worker_groups import connectors_of, sink_reading_as
from pabal._console.source import TIMEOUT, Source
from pabal._protocol.partitions import TopicPartition
from pabal.admin._admin import Admin, client_of
lazy from pabal.connect import ConnectorStatus
lazy from pabal.connect._offsets import OFFSET_OF_GROUP, OFFSET_OF_TARGET

__all__ = ["delete_group", "group_address", "plan_text", "reset_group"]


def group_address(group: str, *tab: str, **query: object) -> str:
    """Return the address of a group's page. An empty id, which Kafka allows, is no segment."""
    if group:
        return address("groups", group, *tab, **query)
    return address("groups", nameless=tab[0] if tab else "group", **query)


def plan_text(moves: Iterable[tuple[TopicPartition, int | None, int]]) -> str:
    """Return partitions with their present and their new offsets, as `reset_group` takes them."""
    return json.dumps([(*place, before, after) for place, before, after in moves])


@action(
    "{cluster}.admin().alter_group_offsets({group}, {offsets})",
    is_dangerous=True,
    needs=on_group("read"),
)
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
        _refuse_sinks(source, admin, group, "reset")
        _refuse_offsets_of_sinks(admin, group)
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


@action("{cluster}.admin().delete_group({group})", is_dangerous=True, needs=on_group("delete"))
def delete_group(source: Source, group: str, confirm: str) -> Outcome:
    """Delete a group with its offsets."""
    check_confirmed(group, confirm)
    with source.admin() as admin:
        _refuse_sinks(source, admin, group, "deleted")
        admin.delete_group(group, timeout=TIMEOUT)
    return Outcome(f"Deleted group {group}.", go=address("groups"))


def _refuse_sinks(source: Source, admin: Admin, group: str, done: str) -> None:
    """A sink is no member of its group, so the brokers would allow the change."""

    def statuses_of(workers: str) -> dict[str, ConnectorStatus]:
        with connectors_of(source, workers) as connectors:
            return connectors.statuses()

    if reason := sink_reading_as(group, admin.list_topics(timeout=TIMEOUT), statuses_of):
        raise ValueError(f"nothing was {done}: {reason}")


def _refuse_offsets_of_sinks(admin: Admin, group: str) -> None:
    """The commits tell of a sink that was deleted, or whose workers this user may not see."""
    commits = requests.group_offsets.committed(client_of(admin).within(TIMEOUT), group).values()
    if any(one.metadata.startswith((OFFSET_OF_GROUP, OFFSET_OF_TARGET)) for one in commits):
        raise ValueError(
            "nothing was reset: a connector has committed these offsets; change them with pabal "
            "connect offsets"
        )
