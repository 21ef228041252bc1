"""Kafka Connect's REST interface. It works through the topics, so every worker can answer."""

from __future__ import annotations

import dataclasses
import json
import logging
import re
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple
from urllib.parse import quote

from pabal._base.real_time import since_1970
from pabal._base.version import __version__, commit
from pabal._http import prometheus
from pabal._http.server import HttpError, Request, Response, Route
from pabal.connect._api import ConfigError, Connector, Sink
from pabal.connect._config import catalog, fields
from pabal.connect._config.definition import Definition
from pabal.connect._config.options import Options
from pabal.connect._config.worker_properties import with_converters
from pabal.connect._control import Connectors
from pabal.connect._status import (
    ConnectorExists,
    ConnectorStatus,
    TaskStatus,
    UnknownConnector,
    prometheus_text,
)
from pabal.errors import PabalError, UnknownTopicOrPartitionError

# Log4j's levels, from the highest.
_LEVELS = {"OFF": 60, "FATAL": 50, "ERROR": 40, "WARN": 30, "INFO": 20, "DEBUG": 10, "TRACE": 1}
_TYPES = {bool: "BOOLEAN", int: "LONG", float: "DOUBLE"}
_SNAPSHOT = {"table", "keys"}
_STATUS_OF_ERROR: dict[type[Exception], int] = {
    UnknownConnector: 404,
    ConnectorExists: 409,
    ConfigError: 400,
    UnknownTopicOrPartitionError: 400,
    PabalError: 503,
    TimeoutError: 503,
}


class Editing(NamedTuple):
    """The methods with which a worker checks and stores a connector, and recalls its secrets."""

    checked: Callable[[str, Mapping[str, Any]], Definition]
    store: Callable[..., None]
    given_config: Callable[[str], Mapping[str, Any]]
    find_class: Callable[[str], type[Connector]]


class RestInterface:
    """The handlers of one worker."""

    def __init__(
        self, worker: Connectors, worker_id: str, editing: Editing, converters: Mapping[str, str]
    ) -> None:
        self._converters = converters
        self._worker = worker
        self._worker_id = worker_id
        self._editing = editing
        self._logger_changes: dict[str, int] = {}  # In milliseconds since 1970.

    def routes(self) -> list[Route]:
        """Return the routes of Kafka Connect 4.3, ``/metrics``, and that for snapshots."""
        worker, one = self._worker, "/connectors/{name}"
        table: list[tuple[str, str, Callable[..., object]]] = [
            ("GET", "/", self._version),
            ("GET", "/health", self._health),
            ("GET", "/metrics", self._metrics),
            ("GET", "/connectors", self._list),
            ("POST", "/connectors", self._create),
            ("GET", one, lambda _, name: self._info(worker.status(name))),
            ("DELETE", one, _action(worker.delete, 204)),
            ("GET", f"{one}/config", lambda _, name: self._config(name)),
            ("PUT", f"{one}/config", self._put_config),
            ("PATCH", f"{one}/config", self._patch_config),
            ("GET", f"{one}/status", lambda _, name: self._status(worker.status(name))),
            ("GET", f"{one}/tasks", self._tasks),
            ("GET", f"{one}/tasks/{{task}}/status", lambda _, **at: _task_status(self._task(**at))),
            ("POST", f"{one}/tasks/{{task}}/restart", self._restart_task),
            ("GET", f"{one}/topics", self._topics),
            ("PUT", f"{one}/topics/reset", _action(worker.reset_topics, 202)),
            ("PUT", f"{one}/pause", _action(worker.pause, 202)),
            ("PUT", f"{one}/resume", _action(worker.resume, 202)),
            ("PUT", f"{one}/stop", _action(worker.stop, 204)),
            ("POST", f"{one}/restart", self._restart),
            ("POST", f"{one}/snapshots", self._snapshot),
            ("GET", f"{one}/offsets", lambda _, name: {"offsets": worker.offsets(name)}),
            ("PATCH", f"{one}/offsets", self._set_offsets),
            ("DELETE", f"{one}/offsets", self._reset_offsets),
            ("GET", "/connector-plugins", self._plugins),
            ("GET", "/connector-plugins/{plugin}/config", self._definitions),
            ("PUT", "/connector-plugins/{plugin}/config/validate", self._validate),
            ("GET", "/admin/loggers", self._loggers),
            ("GET", "/admin/loggers/{name}", self._logger),
            ("PUT", "/admin/loggers/{name}", self._set_logger),
        ]
        return [Route(method, path, _with_statuses(handler)) for method, path, handler in table]

    def _version(self, _: Request) -> object:
        cluster = self._worker._clients.admin.describe_cluster()
        return {"version": __version__, "commit": commit(), "kafka_cluster_id": cluster.cluster_id}

    def _health(self, _: Request) -> object:
        try:
            self._worker.statuses()
        except (PabalError, TimeoutError) as error:
            return Response({"status": "unhealthy", "message": str(error)}, 500)
        return {"status": "healthy", "message": "the worker is ready to handle requests"}

    def _metrics(self, request: Request) -> Response:
        text = prometheus_text(self._worker.statuses().values(), with_texts=not request.is_probe)
        headers = {"Content-Type": prometheus.CONTENT_TYPE}
        return Response(text.encode(errors="replace"), headers=headers)

    def _list(self, request: Request) -> object:
        statuses = self._worker.statuses()
        if not (wanted := request.query.get("expand")):
            return list(statuses)
        views = {"status": self._status, "info": self._info}
        return {
            name: {view: views[view](status) for view in wanted if view in views}
            for name, status in statuses.items()
        }

    def _config(self, name: str) -> dict[str, str]:
        config = {key: _text(value) for key, value in self._worker.config(name).items()}
        return {"connector.class": config.get("class", ""), "name": name, **config}

    def _info(self, status: ConnectorStatus) -> object:
        return {
            "name": status.name,
            "config": self._config(status.name),
            "tasks": [{"connector": status.name, "task": task.id} for task in _tasks_of(status)],
            "type": status.type,
        }

    def _status(self, status: ConnectorStatus) -> object:
        return {
            "name": status.name,
            "connector": {"state": status.target, "worker_id": self._worker_id},
            "tasks": [_task_status(task) for task in _tasks_of(status)],
            "type": status.type,
        }

    def _store(self, name: str, config: Mapping[str, Any], **how: Any) -> object:
        if config.get("name", name) != name:
            raise HttpError(400, f"the configuration has the name {config['name']}, not {name}")
        config = with_converters(config, self._converters)
        self._editing.store(self._editing.checked(name, config), **how)
        return self._info(self._worker.status(name))

    def _create(self, request: Request) -> Response:
        body = request.json()
        name, target = body.get("name", ""), str(body.get("initial_state") or "RUNNING").upper()
        if not isinstance(body.get("config"), dict):
            raise HttpError(400, 'expected {"name": ..., "config": {"connector.class": ...}}')
        if target not in ("RUNNING", "PAUSED", "STOPPED"):
            raise HttpError(400, f"initial_state must be RUNNING, PAUSED or STOPPED, not {target}")
        info = self._store(name, body["config"], target=target, must_be_new=True)
        return Response(info, 201, {"Location": f"/connectors/{quote(name, safe='')}"})

    def _put_config(self, request: Request, name: str) -> Response:
        status = 200 if name in self._worker.statuses() else 201
        return Response(self._store(name, request.json()), status)

    def _patch_config(self, request: Request, name: str) -> object:
        config = {**self._editing.given_config(name), **request.json()}
        return self._store(name, {key: value for key, value in config.items() if value is not None})

    def _tasks(self, _: Request, name: str) -> object:
        config, tasks = self._config(name), _tasks_of(self._worker.status(name))
        return [{"id": {"connector": name, "task": task.id}, "config": config} for task in tasks]

    def _task(self, name: str, task: str) -> TaskStatus:
        for status in _tasks_of(self._worker.status(name)):
            if str(status.id) == task:
                return status
        raise UnknownConnector(f"connector {name} has no task {task}")

    def _restart_task(self, _: Request, name: str, task: str) -> Response:
        self._worker.restart(name, self._task(name, task).id)
        return Response(status=204)

    def _restart(self, request: Request, name: str) -> Response:
        with_tasks, only_failed = request.flag("includeTasks"), request.flag("onlyFailed")
        if not only_failed:
            self._worker.restart(name)
        elif with_tasks:
            for task in self._worker.status(name).tasks:
                if task.state in ("FAILED", "RETRYING"):
                    self._worker.restart(name, task.id)
        if with_tasks or only_failed:
            return Response(self._status(self._worker.status(name)), 202)
        return Response(status=204)

    def _snapshot(self, request: Request, name: str) -> Response:
        body = request.json()
        table, keys = body.get("table"), body.get("keys")
        are_keys = isinstance(keys, list) and all(isinstance(key, dict) for key in keys)
        if not isinstance(table, str) or not (keys is None or are_keys) or body.keys() - _SNAPSHOT:
            raise HttpError(400, 'expected {"table": "orders"}, perhaps with "keys": [{"id": 7}]')
        self._worker.snapshot(name, table, keys)
        return Response(status=202)

    def _topics(self, _: Request, name: str) -> object:
        tasks = self._worker.status(name).tasks
        return {name: {"topics": sorted({topic for task in tasks for topic in task.topics})}}

    def _set_offsets(self, request: Request, name: str) -> object:
        if not (offsets := request.json().get("offsets")):
            raise HttpError(400, 'expected {"offsets": [{"partition": {...}, "offset": {...}}]}')
        self._worker.set_offsets(name, offsets)
        return {"message": f"the offsets of connector {name} were changed"}

    def _reset_offsets(self, _: Request, name: str) -> object:
        self._worker.reset_offsets(name)
        return {"message": f"the offsets of connector {name} were reset"}

    def _plugins(self, _: Request) -> object:
        listed = []
        for name in (*catalog.plugins(), *catalog.JAVA):
            try:
                kind = "sink" if issubclass(catalog.find(name), Sink) else "source"
            except ConfigError:
                continue  # Its library is not installed.
            listed.append({"class": name, "type": kind, "version": __version__})
        return listed

    def _definitions(self, _: Request, plugin: str) -> list[dict[str, Any]]:
        try:
            kind = self._editing.find_class(plugin)
        except ConfigError as error:
            raise HttpError(404, str(error)) from None
        if catalog.is_java(plugin):
            return [_definition("connector.class", required=True)]
        return _definitions_of(kind)

    def _validate(self, request: Request, plugin: str) -> object:
        config = with_converters({"connector.class": plugin, **request.json()}, self._converters)
        definitions = {name: _definition(name) for name in config}
        definitions |= {one["name"]: one for one in self._definitions(request, plugin)}
        problems, shown = {}, {}
        try:
            checked = self._editing.checked(config.get("name", "unnamed"), config)
            shown = {name: _text(value) for name, value in checked.properties.items()}
            checked.check()
        except ConfigError as error:
            named = (word for word in re.findall(r"[\w.]+", str(error)) if word in definitions)
            problems[next(named, "connector.class")] = [str(error)]
        configs = [
            {
                "definition": definition,
                "value": {
                    "name": name,
                    "value": shown.get(name),
                    "errors": problems.get(name, []),
                    "recommended_values": [],
                    "visible": True,
                },
            }
            for name, definition in definitions.items()
        ]
        return {"name": plugin, "error_count": len(problems), "groups": [], "configs": configs}

    def _loggers(self, request: Request) -> object:
        return {name: self._logger(request, name) for name in _logger_names()}

    def _logger(self, _: Request, name: str) -> object:
        if name not in _logger_names():
            raise HttpError(404, f"there is no logger {name}")
        number = logging.getLogger(_own_logger(name)).getEffectiveLevel()
        level = next((level for level, least in _LEVELS.items() if number >= least), "TRACE")
        return {"level": level, "last_modified": self._logger_changes.get(name)}

    def _set_logger(self, request: Request, name: str) -> object:
        self._logger(request, name)
        if request.parameter("scope", "worker") != "worker":
            raise HttpError(400, "only scope=worker is supported: send the request to each worker")
        if (level := str(request.json().get("level")).upper()) not in _LEVELS:
            raise HttpError(400, f"invalid level {level}: expected one of {', '.join(_LEVELS)}")
        logging.getLogger(_own_logger(name)).setLevel(_LEVELS[level])
        self._logger_changes[name] = int(since_1970() * 1000)
        return [name]


def _with_statuses(handler: Callable[..., object]) -> Callable[..., object]:
    def handle(request: Request, **arguments: str) -> object:
        try:
            return handler(request, **arguments)
        except HttpError:
            raise
        except tuple(_STATUS_OF_ERROR) as error:
            statuses = (code for kind, code in _STATUS_OF_ERROR.items() if isinstance(error, kind))
            raise HttpError(next(statuses), str(error)) from None

    return handle


def _action(method: Callable[[str], None], status: int) -> Callable[..., Response]:
    def handle(_: Request, name: str) -> Response:
        method(name)
        return Response(status=status)

    return handle


def _logger_names() -> list[str]:
    """Only pabal's loggers can be changed: those of libraries would print secrets."""
    names = sorted(logging.root.manager.loggerDict)
    return ["root", *(name for name in names if name.startswith("pabal."))]


def _own_logger(name: str) -> str:
    return "pabal" if name == "root" else name


def _tasks_of(status: ConnectorStatus) -> list[TaskStatus]:
    """In Kafka Connect, a stopped connector has no tasks."""
    return [] if status.target == "STOPPED" else list(status.tasks)


def _task_status(task: TaskStatus) -> object:
    state = {"RETRYING": "RESTARTING", "STOPPED": "UNASSIGNED"}.get(task.state, task.state)
    lines = [task.trace or ""] if task.state in ("FAILED", "RETRYING") else []
    lines += [f"problem with {name}: {reason}" for name, reason in task.problems.items()]
    lines += [f"waiting for {task.waiting_for}"] if task.waiting_for else []
    facts = {"trace": "\n".join(lines), "problems": task.problems, "waiting_for": task.waiting_for}
    known = {name: value for name, value in facts.items() if value}
    return {"id": task.id, "state": state, "worker_id": task.worker_id, **known}


def _text(value: object) -> str:
    if isinstance(value, list):
        return ",".join(map(_text, value))
    return value if isinstance(value, str) else json.dumps(value)


def _definitions_of(kind: type) -> list[dict[str, Any]]:
    return [
        _definition(
            name,
            type="PASSWORD"
            if name in fields.secret_names(owner)
            else _TYPES.get(fields.type_of(owner, name), "STRING"),
            required=fields.is_required(field),
            default_value=None
            if field.default in (None, dataclasses.MISSING)
            else _text(fields.as_json(field.default, [])),
        )
        for owner in (kind, Options)
        for name, field in fields.settings_of(owner).items()
    ]


def _definition(name: str, **facts: object) -> dict[str, Any]:
    return {
        "name": name,
        "type": "STRING",
        "required": False,
        "default_value": None,
        "importance": "HIGH" if facts.get("required") else "LOW",
        "documentation": "",
        "group": None,
        "order": -1,
        "width": "NONE",
        "display_name": name,
        "dependents": [],
        **facts,
    }
