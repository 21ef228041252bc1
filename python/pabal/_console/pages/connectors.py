"""The connectors of all groups of workers, with their tasks and settings."""

import json
from functools import partial

from pabal._console.actions import connectors as actions
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import button, folded, may_run
from pabal._console.markup.parts import Tone, badge, count_text, empty, facts, figures, link, notice
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.frame import Page
from pabal._console.pages.topic_parts import footnote
from pabal._console.readings import subjects
from pabal._console.readings.worker_groups import WorkerGroup, worker_group
from pabal._health.connectors import STANDALONE, find_groups, has_worker
lazy from pabal.connect import ConnectorStatus, TaskStatus

__all__ = ["ROUTES"]

_TONES: dict[str, Tone] = {
    "RUNNING": "good",
    "RETRYING": "warn",
    "UNASSIGNED": "warn",
    "FAILED": "bad",
}


def connectors(visit: Visit) -> Page:
    """Return a list of connectors for each group of workers."""
    layout = visit.peek(subjects.layout).value
    groups, foreign = find_groups(layout.topics if layout else ())
    panels: list[Child] = [
        visit.panel(
            _title(group) if groups != [STANDALONE] else "",
            partial(_list, visit, group),
            kind="service",
        )
        for group in groups
    ]
    if foreign or not groups:
        panels.append(visit.panel("", lambda: _others(visit, foreign)))
    return Page("Connectors", panels)


def _title(group: str) -> str:
    return "Workers without a group" if group == STANDALONE else f"Worker group {group}"


def _argument(group: str) -> str | None:
    return None if group == STANDALONE else group


def _others(visit: Visit, foreign: list[str]) -> Child:
    visit.get(subjects.layout)
    if foreign:
        return empty(
            "The console shows only the connectors of pabal's workers. These topics seem to "
            f"belong to Apache Kafka Connect: {', '.join(foreign)}."
        )
    return empty(
        "No connect worker has topics on this cluster that the console's user may see. ",
        (tag("code", "pabal connect run"), " starts one, to copy from or to databases and files."),
    )


def _list(visit: Visit, group: str) -> Child:
    statuses = visit.get(worker_group, group, None).statuses.values()

    def named(one: ConnectorStatus) -> Child:
        return link(one.name, address("connectors", group, one.name))

    columns: list[Column[ConnectorStatus]] = [
        Column("Connector", lambda one: one.name, named),
        Column("State", lambda one: one.state, lambda one: _state(one.state)),
        Column("Type", lambda one: one.type),
        Column("Tasks running", _running_count, _running_text, is_number=True),
        Column("Records", lambda one: one.records, is_number=True),
        Column("Dead letters", lambda one: one.rejected, is_number=True),
        Column("Lag", lambda one: one.lag, _lag, is_number=True),
    ]
    return [
        [
            notice(tone, named(one), ": ", text)
            for one in statuses
            for tone, text in _troubles(one)[:1]
        ],
        table(
            visit,
            "connectors" if group == STANDALONE else f"connectors of {group}",
            statuses,
            columns,
            if_empty="These workers have no connectors.",
            find=lambda one: f"{one.name} {one.state} {one.type}",
            find_from=10,
        ),
    ]


def _troubles(status: ConnectorStatus) -> list[tuple[Tone, str]]:
    found: list[tuple[Tone, str]] = []
    if status.error:
        found.append((_TONES.get(status.state, "warn"), status.error))
    if status.state == "UNASSIGNED":
        found.append(("warn", "A task waits for a worker. If this lasts, start one."))
    elif status.state == "FAILED" and not has_worker(status):
        found.append(("warn", "Its worker has ended. Remove the cause, and start it again."))
    found.extend(("warn", f"{what} is not copied: {why}") for what, why in status.problems.items())
    if status.waiting_for:
        found.append(("info", f"It waits for {status.waiting_for}."))
    return found


def connector(visit: Visit, group: str, name: str) -> Page:
    """Return the page of a connector."""
    found = visit.peek(worker_group, group, name).value
    status = found.statuses.get(name) if found else None
    panels: list[Child] = [visit.panel("", lambda: _summary(visit, group, name))]
    if found and status:
        panels.append(visit.panel("Tasks", lambda: _tasks(visit, group, status), kind="service"))
        panels.append(visit.panel("Settings", lambda: _settings(found), kind="service"))
    beside = [_state(status.state), _buttons(visit, group, status)] if status else None
    return Page(name, panels, beside=beside)


def _summary(visit: Visit, group: str, name: str) -> Child:
    status = visit.get(worker_group, group, name).statuses.get(name)
    if status is None:
        where = "outside groups" if group == STANDALONE else f"in group {group}"
        return empty(f"There is no connector {name} {where}.")
    counts = {
        "Tasks running": _running_text(status),
        "Records": count_text(status.records),
        "Records per second": f"{sum(task.rate for task in status.tasks):,.1f}",
        "Dead letters": count_text(status.rejected),
        **({"Lag in offsets": _lag(status)} if status.type == "sink" else {}),
    }
    topics = sorted({topic for task in status.tasks for topic in task.topics})
    about: dict[str, Child] = {"Type": status.type}
    if group != STANDALONE:
        about["Worker group"] = group
    if topics:
        listed = (link(topic, address("topics", topic)) for topic in topics)
        about["Topics"] = tag("div", listed, class_="row")
    return [[notice(tone, text) for tone, text in _troubles(status)], figures(counts), facts(about)]


def _buttons(visit: Visit, group: str, status: ConnectorStatus) -> Child:
    offered = {"Pause": actions.pause_connector}
    if status.target != "RUNNING":
        offered = {"Resume": actions.resume_connector}
    if not actions.why_no_restart(status):
        offered["Restart"] = actions.restart_connector
    buttons = (
        button(visit, label, action, group=_argument(group), name=status.name)
        for label, action in offered.items()
    )
    return tag("div", buttons, class_="row switches")


def _tasks(visit: Visit, group: str, status: ConnectorStatus) -> Child:
    columns: list[Column[TaskStatus]] = [
        Column("Task", lambda task: task.id),
        Column("State", lambda task: task.state, lambda task: _state(task.state)),
        Column("Worker", lambda task: task.worker_id or None),
        Column("Records", lambda task: task.records, is_number=True),
        Column("Dead letters", lambda task: task.rejected, is_number=True),
        Column("Retries", lambda task: task.retries, is_number=True),
        Column("Lag", lambda task: task.lag, _lag, is_number=True),
    ]
    may_restart = may_run(visit, actions.restart_task, group=_argument(group))
    if len(status.tasks) > 1 and may_restart and not actions.why_no_restart(status):
        restart = partial(
            button, visit, "Restart task", actions.restart_task, group=_argument(group)
        )
        columns.append(
            Column(
                "Action", cell=lambda task: restart(name=status.name, task=task.id), is_number=True
            )
        )
    return [
        table(visit, "tasks", status.tasks, columns, if_empty="It has no tasks."),
        [
            folded(f"The last error of task {task.id}", tag("pre", task.trace or task.error))
            for task in status.tasks
            if task.error
        ],
        footnote("The counts of a task begin at 0 when it restarts or moves."),
    ]


def _settings(found: WorkerGroup) -> Child:
    return facts(
        {
            name: tag("code", one if isinstance(one, str) else json.dumps(one, ensure_ascii=False))
            for name, one in found.settings.items()
        }
    )


def _lag(one: ConnectorStatus | TaskStatus) -> Child:
    """A task that does not run keeps reporting the lag that it measured last."""
    is_old = one.lag is not None and one.state != "RUNNING"
    bound = is_old and tag("span", "≥ ", class_="muted", title="at least")
    return tag("span", bound, count_text(one.lag))


def _state(state: str) -> Child:
    return badge(_TONES.get(state, "plain"), state.lower())


def _running_count(status: ConnectorStatus) -> int:
    return sum(task.state == "RUNNING" for task in status.tasks)


def _running_text(status: ConnectorStatus) -> str:
    return f"{_running_count(status)} of {len(status.tasks)}"


ROUTES = {"connectors": connectors, "connectors/{group}/{name}": connector}
