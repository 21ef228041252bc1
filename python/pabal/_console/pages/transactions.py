"""The open transactions, and the readers that they hold back."""

from pabal._console.markup.elements import Child
from pabal._console.markup.parts import NOTHING, badge, duration_text, link, muted, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.findings import finding_list
from pabal._console.pages.frame import Page
from pabal._console.readings import subjects
from pabal._health.finding import named
from pabal._health.reader_findings import LONG_SECONDS, of_transactions
from pabal._health.transactions import Hold, OpenTransaction

__all__ = ["ROUTES"]


def transactions(visit: Visit) -> Page:
    """Return the page of the open transactions."""
    known = visit.peek(subjects.transactions).value
    holds = [(one, hold) for one in (known.open if known else ()) for hold in one.holds]
    return Page(
        "Transactions",
        [
            visit.panel("Open transactions", lambda: _open(visit)),
            bool(holds) and visit.panel("Where readers wait", lambda: _holds(visit, holds)),
        ],
    )


def _open(visit: Visit) -> Child:
    known = visit.get(subjects.transactions)
    found = [one for one in of_transactions(known) if one.severity != "unchecked"]

    def state(one: OpenTransaction) -> Child:
        if one.description is None:
            return badge("warn", "Not listed")
        return badge(
            "warn" if (one.seconds or 0) >= LONG_SECONDS else "info", one.description.state
        )

    def timeout(one: OpenTransaction) -> float | None:
        return one.description.timeout_ms / 1000 if one.description else None

    def topics(one: OpenTransaction) -> str | None:
        places = one.description.partitions if one.description else [h.place for h in one.holds]
        return named(dict.fromkeys(topic for topic, _ in places)) or None

    def coordinator(one: OpenTransaction) -> Child:
        if one.description is None:
            return muted(NOTHING)
        broker = one.description.coordinator
        return link(f"Broker {broker}", address("brokers", broker))

    columns: list[Column[OpenTransaction]] = [
        Column("Transactional id", lambda one: one.name),
        Column("State", None, state),
        Column("Open for", lambda one: one.seconds, lambda one: duration_text(one.seconds), True),
        Column("Timeout", timeout, lambda one: duration_text(timeout(one)), True),
        Column("Producer id", lambda one: one.producer_id, lambda one: str(one.producer_id), True),
        Column("Topics", topics),
        Column("Coordinator", None, coordinator),
    ]
    unlisted = (
        "No coordinator lists some of them: they hang, or this user may not describe their ids. "
        "Their age is that of their newest record."
    )
    return [
        [notice("warn", f"Some transactions may be missing: {why}") for why in known.unknown[:3]],
        finding_list(found, with_links=False) if found else None,
        table(
            visit,
            "transactions",
            known.open,
            columns,
            if_empty="No open transaction was found."
            if known.unknown
            else "None is open. That covers the ids and topics that this user may see.",
        ),
        any(one.description is None for one in known.open) and muted(unlisted),
    ]


def _holds(visit: Visit, holds: list[tuple[OpenTransaction, Hold]]) -> Child:
    def topic(row: tuple[OpenTransaction, Hold]) -> Child:
        return link(row[1].place.topic, address("topics", row[1].place.topic))

    columns: list[Column[tuple[OpenTransaction, Hold]]] = [
        Column("Topic", lambda row: row[1].place, topic),
        Column("Partition", lambda row: row[1].place.partition, is_number=True),
        Column("First offset", lambda row: row[1].first_offset, is_number=True),
        Column("Log end", lambda row: row[1].end, is_number=True),
        Column("Offsets held back", lambda row: row[1].end - row[1].first_offset, is_number=True),
        Column("Transaction", lambda row: row[0].name),
    ]
    return [
        muted("Readers of committed records stop at the first offset of an open transaction."),
        table(visit, "partitions", holds, columns, if_empty=None),
    ]


ROUTES = {"transactions": transactions}
