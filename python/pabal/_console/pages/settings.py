"""The settings of a topic or broker: the changed ones first, and a form for one at a time."""

import re
from typing import Literal

from pabal._base.display import size_text
from pabal._console.actions.settings import change_secret, change_setting, take_back_setting
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import button, field, form, may_run
from pabal._console.markup.parts import NOTHING, badge, duration_text, empty, link, muted, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit
from pabal._console.pages.frame import Page
from pabal._console.pages.topic_parts import footnote, of_topic
from pabal._console.watch import Reading, subject
from pabal._protocol.descriptions import ConfigEntry

__all__ = ["ROUTES", "configs", "dotted", "is_compacted", "readable", "settings_table"]

Kind = Literal["topic", "broker"]
_Row = tuple[str, ConfigEntry]

_PATIENCE = 3.0  # Seconds.
# The narrowest first.
_SOURCES = {
    "topic": "this topic",
    "broker": "this broker",
    "brokers": "all brokers",
    "file": "broker's file",
    "default": "default",
}
_RANKS = {source: rank for rank, source in enumerate(_SOURCES)}
_MILLISECONDS = {"ms": 1, "seconds": 1000, "minutes": 60_000, "hours": 3_600_000}
_UNITS = {"ms": 1, "s": 1000, "min": 60_000, "h": 3_600_000, "d": 86_400_000}
_DELETING = re.compile(r"(log\.)?(retention\.\w+|cleanup\.policy)")
_SIZE = re.compile(r"\.bytes$|\.buffer\.size$|\.bytes\.per\.second$|\.throttled\.rate$")


@subject(every=5.0)
def configs(reading: Reading, kind: Kind, owner: str) -> dict[str, ConfigEntry]:
    """All settings of a topic or broker."""
    return reading.answering_admin().describe_configs(kind, owner, timeout=_PATIENCE)


def is_compacted(visit: Visit, topic: str) -> bool:
    """Return whether a topic is known to be compacted."""
    policy = (visit.peek(configs, "topic", topic).value or {}).get("cleanup.policy")
    return policy is not None and "compact" in (policy.value or "")


def readable(name: str, value: str | None) -> str:
    """Return a duration or size in a larger unit; nothing for other values.

    Examples
    --------
    >>> [readable("retention.ms", value) for value in ("604800000", "216000000", "-1", "5")]
    ['7 d', 'about 2 d', 'no limit', '']
    >>> readable("segment.bytes", "1073741824")
    '1.0 GiB'
    """
    if value is None or not re.fullmatch(r"-?[0-9]{1,19}", value):
        return ""
    number, unit = int(value), name.rpartition(".")[2]
    if number == 2**63 - 1 or (number == -1 and "retention." in name):
        return "no limit"
    if _SIZE.search(name) and number >= 1024:
        return size_text(number) + ("/s" if unit in ("second", "rate") else "")
    if (milliseconds := number * _MILLISECONDS.get(unit, 0)) < 1000:
        return ""
    text = duration_text(milliseconds / 1000)
    count, shown_unit = text.replace(",", "").split()
    return text if int(count) * _UNITS[shown_unit] == milliseconds else f"about {text}"


def dotted(name: str) -> Child:
    """Return a name that may break after its dots."""
    return [(part, tag("wbr")) for part in re.split(r"(?<=\.)", name)]


def topic_settings(visit: Visit, topic: str) -> Page:
    """Return the settings tab of a topic."""
    return of_topic(
        visit, topic, lambda _: visit.panel("", lambda: settings_table(visit, "topic", topic))
    )


def settings_table(visit: Visit, kind: Kind, owner: str) -> Child:
    """Return the settings. The one that the address names has a form in place of its value."""
    entries = visit.get(configs, kind, owner)
    if not entries:  # How Kafka answers for some resources that a user may not describe.
        return empty("The broker lists no settings.")
    may_change = may_run(visit, change_setting, kind=kind, owner=owner)
    edited = visit.query.get("edit")
    deletes = "cleanup.policy" not in entries or "delete" in (entries["cleanup.policy"].value or "")

    def name(row: _Row) -> Child:
        if not may_change or row[1].read_only:
            return dotted(row[0])
        return link(dotted(row[0]), visit.here(edit=None if row[0] == edited else row[0]))

    def value(row: _Row) -> Child:
        if may_change and row[0] == edited and not row[1].read_only:
            return _editor(visit, kind, owner, *row)
        is_idle = not deletes and row[0].startswith("retention.") and row[1].value != "-1"
        shown = _value(row[0], row[1].value, row[1].sensitive)
        return shown, is_idle and [" ", badge("warn", "no effect: cleanup.policy lacks delete")]

    def source(row: _Row) -> Child:
        text = _source_text(row[1].source)
        if row[1].source == "default":
            return muted(text)
        return badge("info" if row[1].source == kind else "plain", text)

    rows = sorted(entries.items(), key=lambda row: (_RANKS.get(row[1].source, -1), row[0]))
    columns: list[Column[_Row]] = [
        Column("Setting", lambda row: row[0], name),
        Column("Value", cell=value),
        Column("Source", lambda row: _RANKS.get(row[1].source, -1), source),
    ]
    hint = "Choose a name to change its value."
    if any(entry.read_only for entry in entries.values()):
        hint += " Settings without a link change only in the broker's file, with a restart."
    return tag(
        "div",
        table(visit, "settings", rows, columns, if_empty=None, find=_searched),
        may_change and footnote(hint),
        class_="settings",
    )


def _source_text(source: str) -> str:
    return _SOURCES.get(source, source)


def _searched(row: _Row) -> str:
    name, entry = row
    return f"{name} {'' if entry.sensitive else entry.value or ''} {_source_text(entry.source)}"


def _value(name: str, value: str | None, is_secret: bool) -> Child:
    if is_secret:
        return muted("hidden")
    if not value:
        return muted(NOTHING if value is None else "empty")
    meaning = readable(name, value)
    return tag("code", value), bool(meaning) and [" ", tag("span", meaning, class_="meaning")]


def _editor(visit: Visit, kind: Kind, owner: str, name: str, entry: ConfigEntry) -> Child:
    back = visit.here(edit=None)
    target = {"kind": kind, "owner": owner, "name": name, "back": back}
    if entry.sensitive:
        action, typed = change_secret, field("New value", "value", type="password", wide=True)
    else:
        text = entry.value or ""
        lines = 4 if "\n" in text else 0
        action, typed = change_setting, field("New value", "value", text, lines=lines, wide=True)
    undo: Child = None
    if entry.source == kind:
        undo = button(visit, "Take back", take_back_setting, **target)
    elif (kind, entry.source) == ("broker", "brokers"):
        everywhere = target | {"owner": ""}
        undo = button(visit, "Take back on all brokers", take_back_setting, **everywhere)
    fallback = [
        muted(
            "to ",
            other != name and tag("code", f"{other}="),
            _value(other, value, entry.sensitive),
            f" ({_source_text(source)})",
        )
        for other, value, source in entry.synonyms[1:2]
    ]
    return tag(
        "div",
        _DELETING.fullmatch(name)
        and notice("warn", "Records that a new value does not keep are deleted for good."),
        form(visit, "Save", action, typed, **target),
        undo is not None and tag("div", undo, fallback, class_="row"),
        link("Cancel", back),
        class_="editor",
    )


ROUTES = {"topics/{topic}/settings": topic_settings}
