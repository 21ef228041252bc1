"""The groups with unread records of the keys that more partitions would move."""

from pabal._console.markup.elements import Child
from pabal._console.markup.parts import empty, link, muted, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.key_parts import Asked
from pabal._console.readings.key_sample import MOST_BYTES
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
from pabal._keys.placement import Rule
from pabal._partitioning.backlogs import TO_THE_END, Backlog, backlogs_of, positions_of
from pabal.admin._admin import client_of
from pabal.tables._reading.scan import Scan

__all__ = ["at_risk"]


@subject(every=2.0)
def _backlogs(reading: Reading, asked: Asked, after: Rule) -> tuple[Backlog, ...]:
    client = client_of(reading.answering_admin()).within(TIMEOUT)
    scan = Scan(
        asked.topic,
        reading.source.connection,
        None,
        TO_THE_END | {"timeout": TIMEOUT},
        lambda: client,
    )
    scan.shows_progress = False
    scan.locate()
    positions = positions_of(client, scan)

    def read() -> tuple[Backlog, ...]:
        found, reading.fetched_bytes = backlogs_of(scan, positions, after, asked.size, MOST_BYTES)
        return found

    return reading.renewed((positions, scan.ranges), read)


def at_risk(visit: Visit, asked: Asked, after: Rule) -> Child:
    """Return the groups that should catch up before the topic grows."""
    seen = visit.peek(_backlogs, asked, after)
    if seen.error:
        return notice("warn", f"The unread records of groups are unknown: {seen.error}")
    if seen.value is None:
        return empty("Reading the groups…")
    behind = [backlog for backlog in seen.value if backlog.records or not backlog.is_exact]
    if not behind:
        words = "No group that this user may see has unread records of the keys that move."
        return notice("good", words)
    columns: list[Column[Backlog]] = [
        Column("Group", cell=lambda row: link(row.group, address("groups", row.group))),
        Column("Keys such as", cell=lambda row: ", ".join(row.keys)),
        Column("Unread records that move", cell=lambda row: row.records_text, is_number=True),
    ]
    return [
        notice("warn", "To keep the order, stop the producers and let these groups catch up."),
        table(visit, "groups at risk", behind, columns, if_empty=None),
        muted("Only the groups that this user may see were checked."),
    ]
