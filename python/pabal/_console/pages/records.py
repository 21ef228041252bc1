"""A topic's records: the newest, those that match a filter, or those that arrive."""

import re
from collections import Counter
from functools import partial

from pabal._base.display import size_text
from pabal._base.plurals import counted
from pabal._console.actions.records import cancel_search, export_records
from pabal._console.markup.charts import meter
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import button, choice, field, folded, query_form
from pabal._console.markup.parts import Tone, badge, link, muted, notice, time_text
from pabal._console.markup.record_columns import columns_of
from pabal._console.markup.record_views import FORMATS, View, marked
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.frame import Page, topic_page
from pabal._console.pages.record import record_page, timestamp_text
from pabal._console.pages.record_form import record_form
from pabal._console.readings.envelopes import CHANGES
from pabal._console.readings.query import ORDERS, Query
from pabal._console.readings.searches import PAGE_COUNT, Results, Row, Searches, results
from pabal._health.finding import named
from pabal.registry._client import urls_of
from pabal.tables._search.terms import FilterError

__all__ = ["ROUTES"]

_EXAMPLES = {
    'amount > 100 and customer.country == "KR"': "fields of the value",
    "green tea": "a text in the key or value, in any case; quote one that reads like a condition",
    '"tea" in value': "a text in the value, with this case",
    'status in ["new", "paid"] or coupon is None': "one of several; null or missing",
    'key.startswith("eu-") and headers["try"] > 2': "the key and a header",
    'value["unit price"] < 5 and items[0].sku == "x"': "other names, and items of lists",
    'name.lower().matches("^an+")': "a regular expression",
    'timestamp < "2026-11-21 10:00"': "also partition and offset",
    "value is None": "tombstones",
}
_TRANSACTIONS = {"": "Only committed", "yes": "Also aborted or open"}
_IN_PYTHON = "unwrap=True filters the rows within these envelopes"
_IN_THE_FORM = "to filter the rows within these envelopes, set Debezium to Rows"
_OF_ENVELOPES = re.compile(r"(before|after|source)\..+|before|after|op|ts_[mun]s")


def page(visit: Visit, topic: str) -> Page:
    """The form, and the results for the parameters in the address."""
    query = Query(topic, *(visit.query.get(name, "") for name in Query._fields[1:]))
    is_plain = query == Query(topic)  # The tab itself shows what the viewer has just sent.
    version = visit.source.kept(Searches).change_count if is_plain else 0
    latest = visit.peek(results, query, visit.screen, version).value
    # Another number makes the button search again, even if no field has changed.
    run = latest.id if latest else f"{query.run[-20:]}1"
    return topic_page(
        topic,
        visit.panel("", lambda: _form(visit, query, run), kind="records"),
        visit.panel("", lambda: _results(visit, query, version), kind="records"),
    )


def _form(visit: Visit, query: Query, run: object) -> Child:
    example = f"a word, or a condition like {next(iter(_EXAMPLES))}"
    examples = (tag("div", tag("dt", tag("code", a)), tag("dd", b)) for a, b in _EXAMPLES.items())
    return [
        query_form(
            "Search",
            address(*visit.segments, run=run),
            field("Filter", "where", query.where, wide=True, placeholder=example, class_="mono"),
            field("Key", "key", query.key, placeholder="any"),
            field("Partitions", "partition", query.partition, placeholder="all"),
            field("From", "start", query.start, placeholder="1h, time, offset"),
            field("Until", "until", query.until, placeholder="the end"),
            field("Columns", "columns", query.columns, placeholder="all; or a, b.c"),
            choice("Order", "order", ORDERS, query.order),
            choice("Transactions", "aborted", _TRANSACTIONS, query.aborted),
            choice("Format", "format", FORMATS, query.format),
            choice("Debezium", "changes", CHANGES, query.changes),
        ),
        tag(
            "div",
            folded("Examples of filters", tag("dl", examples, class_="facts")),
            folded("Send a record", record_form(visit, query.topic)),
            class_="more",
        ),
    ]


def _results(visit: Visit, query: Query, version: int) -> Child:
    try:
        found = visit.get(results, query, visit.screen, version)
    except FilterError as error:
        at = error.position if query.condition == query.where else None
        place = at is not None and tag(
            "pre",
            query.where[:at],
            tag("mark", marked(query.where[at : at + 1] or " ")),
            query.where[at + 1 :],
        )
        return [notice("bad", str(error)), place]
    report = found.report
    if query.may_be_text and report.filter_error:
        quoted = f'"{query.where.strip()}"'
        return notice(
            "bad",
            "These words read as a condition on fields that the records do not have. "
            "To find them as a text, put them in quotes: ",
            link(quoted, visit.here(where=quoted, run=None)),
        )
    if report.ending is None:
        visit.interval = 0.5 if query.order == "live" else 0.25
    problems = Counter(row.problem for row in found.rows if row.problem)
    is_decoded = visit.source.registry is not None and query.where and report.ending is None
    return [
        _status(visit, found),
        [notice("warn", note.replace(_IN_PYTHON, _IN_THE_FORM)) for note in report.notes],
        _envelope_hint(found),
        [
            notice("info", f"{counted(count, 'value')} on this page: {problem}")
            for problem, count in problems.most_common(2)
        ],
        bool(is_decoded)
        and muted("Records with a schema are searched more slowly than plain JSON."),
        _table(visit, found),
        _foot(visit, found),
    ]


def _envelope_hint(found: Results) -> Child:
    """The names in a filter word this hint, but they never choose what is searched."""
    query = found.query
    is_likely = any(map(_OF_ENVELOPES.fullmatch, query.fields()))
    if query.changes or not is_likely or found.rows or found.report.ending is None:
        return None
    return notice("info", "For the fields of Debezium's envelope, set Debezium to Envelopes.")


def _state(found: Results) -> tuple[Tone, str]:
    report = found.report
    if report.ending is None:
        return "info", "Live" if found.query.order == "live" else "Searching"
    if report.problems or report.filter_error:
        return "warn", "Incomplete"
    if report.ending == "cancelled":
        return "plain", "Stopped"
    if report.is_complete:
        return "good", "Last page" if found.query.rest else "Complete"
    return "plain", "More to read"


def _status(visit: Visit, found: Results) -> Child:
    query, report = found.query, found.report
    is_live, is_running = query.order == "live", report.ending is None
    count = max(report.match_count, len(found.rows))
    read = f"{counted(report.read_count, 'record', commas=True)} ({size_text(report.read_bytes)})"
    has_part = not is_live and report.ending != "end" and bool(query.where or query.key)
    if query.where or query.key:
        # A search reads ahead, so its count of records would not fit the part that it has done.
        summary = counted(count, "match", "matches", commas=True) + f" in {read}" * (not has_part)
    else:
        summary = counted(count, "record", commas=True)
    if query.condition not in (None, query.where):
        summary += ", for this text in the key or value"
    if count > len(found.rows):
        summary += f"; the latest {len(found.rows)} are shown"
    return tag(
        "div",
        badge(*_state(found)),
        tag("span", summary),
        has_part and muted(f"{int(100 * report.fraction)}% searched", meter(report.fraction)),
        not is_running and muted(f"at {time_text(found.id / 1e6, '%H:%M:%S')}"),
        found.is_outdated
        and [
            badge("info", "The topic has changed since"),
            link("Search again", visit.here(run=found.id)),
        ],
        tag(
            "div",
            bool(found.rows)
            and [
                button(visit, "Export", export_records, search=found.id),
                button(visit, "Export decoded", export_records, search=found.id, decodes=1),
            ],
            is_running and button(visit, "Stop", cancel_search, search=found.id),
            class_="row",
        ),
        class_="row status",
    )


def _nothing(found: Results) -> str:
    if found.report.ending is None:
        return "Waiting for new records…" if found.query.order == "live" else "No match so far…"
    if found.report.is_complete and not found.report.read_count:
        return "There are no records here."
    return "No record matches." if found.report.is_complete else "No match among those read."


def _table(visit: Visit, found: Results) -> Child:
    fields = [row.fields for row in found.rows]
    names = columns_of(fields, found.query.fields())
    is_tabular = bool(names) and all(
        (one.is_whole or (found.query.columns and one.texts)) and one.texts.keys() <= set(names)
        for one in fields
    )
    chosen = names if found.query.columns and fields else []
    absent = [repr(name) for name in chosen if not any(name in one.texts for one in fields)]
    grid = table(visit, "records", found.rows, _columns(found, names), if_empty=_nothing(found))
    return [
        bool(absent) and notice("warn", f"No record on this page has {named(absent)}."),
        tag("div", grid, class_="tabular" if is_tabular else "whole"),
    ]


def _columns(found: Results, names: list[str]) -> list[Column[Row]]:
    query = found.query

    def field_cell(name: str, row: Row) -> Child:
        if name not in row.fields.texts:
            return name == names[0] and row.is_delete and row.value
        text = row.fields.texts[name]
        data = None if text is None else text.encode(errors="backslashreplace")
        return View(data).line(max(40, 120 // len(names)))

    def opening(row: Row) -> Child:
        record = row.record
        place = ("topics", query.topic, "records", record.partition, record.offset)
        return link(record.offset, address(*place, format=query.format))

    return [
        Column("Time", cell=lambda row: timestamp_text(row.record.timestamp)),
        Column("Partition", cell=lambda row: row.record.partition, is_number=True),
        Column("Offset", cell=opening, is_number=True),
        Column("Key", cell=lambda row: row.key),
        *(Column(name[:60], cell=partial(field_cell, name)) for name in names),
        Column("Value", cell=lambda row: row.value),
    ]


def _foot(visit: Visit, found: Results) -> Child:
    query, report = found.query, found.report
    where = [repr(query.condition)] if query.condition else []
    options = query._replace(rest="").options()
    is_rewritten = bool(where or query.key) and any(row.is_rewritten for row in found.rows)
    if is_rewritten and not query.changes:
        options["unwrap"] = True
    if visit.source.registry:
        options["registry"] = urls_of(visit.source.registry)
    arguments = [*where, *(f"{name}={value!r}" for name, value in options.items())]
    call = f"search({', '.join([*arguments, f'limit={PAGE_COUNT}'])})"
    python = f"{visit.source.python()}.topic({query.topic!r}).{call}"
    if is_rewritten and query.changes:
        python = ""  # `search` has no view of envelopes without their schemas.
    elif is_rewritten and query.filtered_fields():
        python += "  # There, a delete lacks the fields of its key."
    is_oldest = query.order == "oldest"
    has_more = (
        report.ending and query.order != "live" and report.rest.keys() - report.problems.keys()
    )
    onward = "Continue" if report.ending == "cancelled" else "Newer" if is_oldest else "Older"
    first = bool(query.rest) and link(
        "Oldest" if is_oldest else "Newest", visit.here(rest=None, run=None)
    )
    later = bool(has_more) and link(
        onward, visit.here(rest=Query.rest_text(report.rest), run=found.id)
    )
    pager = (first is not False or later is not False) and tag(
        "nav", first, later, class_="pager", aria_label="Pages of records"
    )
    return tag("div", tag("code", python, class_="muted"), pager, class_="row foot")


ROUTES = {
    "topics/{topic}/records": page,
    "topics/{topic}/records/{partition}/{offset}": record_page,
}
