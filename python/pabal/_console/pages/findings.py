"""What needs attention, each with one sentence on what to do."""

from collections.abc import Iterable
from typing import Any

from pabal._base import real_time
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import Tone, badge, duration_text, link, muted
from pabal._console.page_request import Visit, address
from pabal._console.readings import programs, subjects
from pabal._console.readings.worker_groups import worker_group
from pabal._console.watch import Seen
from pabal._health.connectors import find_groups, of_connectors
from pabal._health.finding import SCOPE, Finding, named, unchecked
from pabal._health.findings import findings_of
from pabal._health.lag import Groups
from pabal._health.progress import may_be_stuck

__all__ = ["OLD_SECONDS", "finding_list", "findings_panel"]

_LABELS: dict[str, tuple[Tone, str]] = {
    "problem": ("bad", "Problem"),
    "warning": ("warn", "Warning"),
    "unchecked": ("plain", "Unchecked"),
    "note": ("plain", "Note"),
}
OLD_SECONDS = 30.0  # A large cluster is read less often.


def findings_panel(visit: Visit) -> Element:
    """Return the panel for the top of the overview. It shows what is known so far."""
    return visit.panel("", lambda: _findings(visit), kind="attention")


def _findings(visit: Visit) -> Child:
    if error := visit.peek(subjects.layout).error:  # Earlier findings say nothing now.
        text = f"The cluster cannot be read: {str(error).rstrip('.')}."
        advice = "Start the brokers, or check the address and the login."
        lost = Finding("problem", "cluster", text, advice, "cluster")
        return tag("h2", "Needs attention"), finding_list([lost])
    layout = visit.get(subjects.layout)
    seen: dict[str, Seen[Any]] = {
        "groups": visit.peek(subjects.groups),
        "disks": visit.peek(subjects.disks),
        "settings": visit.peek(subjects.settings),
        "transactions": visit.peek(subjects.transactions),
        "programs": visit.peek(programs.found_programs),
        "letters": visit.peek(subjects.dead_letters),
    }
    values, others = {name: one.value for name, one in seen.items()}, []
    for group in find_groups(layout.topics)[0]:
        seen[f"the {group} workers"] = workers = visit.peek(worker_group, group, None)
        others += of_connectors(group, workers.value.statuses.values()) if workers.value else []
    found = findings_of(layout, others=others, **values)
    if failed := {name: str(one.error) for name, one in seen.items() if one.error}:
        found += unchecked("reading", ", ".join(failed), "cluster", failed.values())
    pending = ", ".join(name for name, one in seen.items() if one.is_pending or one.is_overdue)
    now = real_time.monotonic()
    age = max(now - (one.read_at or now) for one in seen.values())
    needed = [one for one in found if one.severity in ("problem", "warning")]
    notes = [one for one in found if one.severity == "note"]
    skipped = [one for one in found if one.severity == "unchecked"]
    watched = _watched(values["groups"], needed)
    if needed:
        head = [tag("h2", "Needs attention"), finding_list(needed)]
    else:
        is_sure = not (skipped or pending or watched)
        words = "Nothing needs attention." if is_sure else "Nothing found in what was checked."
        head = [tag("p", words, class_="verdict good" if is_sure else "verdict plain")]
    summary = f"{len(skipped)} {'check is' if len(skipped) == 1 else 'checks are'} incomplete"
    return [
        head,
        bool(notes) and finding_list(notes),
        watched and tag("p", f"Still watching whether {watched} will commit: old records wait."),
        muted(f"{SCOPE} "),
        pending and muted(f"Still checking {pending}…"),
        age > OLD_SECONDS and muted(f" The oldest check was {duration_text(age)} ago."),
        bool(skipped) and tag("details", tag("summary", summary), finding_list(skipped)),
    ]


def _watched(groups: Groups | None, findings: Iterable[Finding]) -> str:
    """It takes a while to tell a member that hangs from one that is about to commit."""
    if groups is None:
        return ""
    known = {one.name for one in findings if one.kind == "group"}
    others = (group for name, group in groups.groups.items() if name not in known)
    return named([f"group {group.id}" for group in others if may_be_stuck(group, groups)])


def finding_list(findings: Iterable[Finding], *, with_links: bool = True) -> Element:
    """Return findings as a list, each with a link to its subject."""
    entries = (
        tag(
            "li",
            badge(*_LABELS[one.severity]),
            tag("div", tag("b", one.text), " ", muted(one.advice)),
            _link(one) if with_links else None,
            data_key=f"{one.check} {one.name}",
        )
        for one in findings
    )
    return tag("ul", entries, class_="findings")


def _link(finding: Finding) -> Child:
    kind, name = finding.kind, finding.name
    if kind == "cluster":
        return None
    if kind == "quorum":
        return link("See quorum", address("brokers"))
    if kind == "program":
        page = address("streams", name) if name else address("streams")
        return link("See program" if name else "See programs", page)
    if finding.check == "dead-letters" and name:
        return link("See dead letters", address("topics", name, "records"))
    if kind == "group" and not name:
        return link("See groups", address("groups", **{"groups.sort": "state"}))
    if not name or kind == "transaction":
        return link(f"See {kind}s", address(f"{kind}s"))
    segments = name.split("/", 1) if kind == "connector" else [name]
    return link(f"See {kind}", address(f"{kind}s", *segments))
