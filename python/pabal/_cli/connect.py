"""``pabal connect``: runs, checks, inspects and controls connectors."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import logging
import os
import sys
from argparse import Namespace
from collections.abc import Callable
from typing import Any, TypeVar

from pabal._cli.connect_verify import add_verify_options, verify
from pabal._cli.connection import command_properties, security_settings, servers_of, user_errors
from pabal._cli.http_options import add_http_options, http_options
from pabal._cli.parser import CommandParser, port, whole
from pabal._cli.terminal import print_descriptions, print_error, print_json, print_table
from pabal._client.client_config import SECURITY
from pabal._host.ending import interrupted_by_sigterm
from pabal.connect._api import ConfigError
from pabal.connect._config import catalog
from pabal.connect._config.client_settings import check_settings
from pabal.connect._config.definition import Definition, define
from pabal.connect._config.files import Setup, read_files
from pabal.connect._config.secrets import Secrets
from pabal.connect._config.worker_properties import rest_properties, rest_settings
from pabal.connect._control import Connectors
from pabal.connect._hosting import Hosting
from pabal.connect._status import ConnectorStatus
from pabal.connect._worker import Worker
from pabal.errors import PabalError

__all__ = ["add_options"]

C = TypeVar("C", bound=Connectors)
Run = Callable[[Namespace, Setup], int]

_FILES = "TOML, or Kafka Connect's JSON or properties"
_ACTIONS = {
    "pause": "have a connector copy nothing until it is resumed",
    "resume": "let a paused or stopped connector go on",
    "stop": "close a connector, so that its offsets can be changed",
    "restart": "start the tasks of a connector again, also failed ones",
}


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal connect``."""
    run = _add(parser, "run", "run a worker with the connectors of files, until SIGTERM", _run)
    run.add_argument("files", nargs="*", metavar="FILE", help=_FILES)
    run.add_argument("--once", action="store_true", help="copy the existing data, and then exit")
    run.add_argument(
        "--retries",
        type=whole(0, 10**9),
        default=6,
        metavar="N",
        help="with --once, fail after N retries of a task in a row; default: 6",
    )
    run.add_argument(
        "--rest",
        type=_address,
        metavar="[HOST:]PORT",
        help="serve Kafka Connect's REST interface; default host: 127.0.0.1",
    )
    run.add_argument(
        "--metrics",
        type=_address,
        metavar="[HOST:]PORT",
        help="serve only /metrics and /health there, without a login or TLS",
    )
    run.add_argument(
        "--allow-host",
        action="append",
        default=[],
        metavar="NAME",
        help="a name of this machine that REST clients may use",
    )
    for flag, metavar, text in (
        ("--data-folder", "FOLDER", "a folder whose files the connectors of REST clients may use"),
        ("--plugin-module", "NAME", "a module that REST clients and the group's topic may name"),
    ):
        run.add_argument(flag, action="append", default=[], metavar=metavar, help=text)
    run.add_argument(
        "--resnapshot",
        action="append",
        default=[],
        metavar="NAME",
        help="reset the offsets of this connector first",
    )
    run.add_argument("-v", "--verbose", action="store_true", help="also log tracebacks")
    add_http_options(run)

    check = _add(parser, "check", "say what the connectors of files would do", _check)
    check.add_argument("files", nargs="+", metavar="FILE", help=_FILES)
    parser.add_command("plugins", "print the classes of connectors").set_defaults(run=_plugins)

    _add_control(parser, "list", "print all connectors and their states", _list)
    describe = _add_control(parser, "describe", "print settings, tasks and errors", _describe)
    describe.add_argument("names", nargs="+", metavar="NAME")
    for action, text in _ACTIONS.items():
        command = _add_control(parser, action, text, _act)
        command.add_argument("name", metavar="NAME")
        command.set_defaults(action=action)

    add_verify_options(_add_control(parser, "verify", "compare tables with their copies", _verify))

    delete = _add_control(parser, "delete", "remove a connector, but keep its offsets", _delete)
    delete.add_argument("name", metavar="NAME")
    delete.add_argument(
        "--release",
        action="store_true",
        help="also remove its offsets, and a source's replication slot, publication or triggers; "
        "needs --file if the source's password is written there",
    )

    snapshot = _add_control(parser, "snapshot", "have a source send a table again", _snapshot)
    snapshot.add_argument("name", metavar="NAME")
    snapshot.add_argument("table", metavar="TABLE")
    snapshot.add_argument("--wait", action="store_true", help="end when the table is sent")

    offsets = _add_control(parser, "offsets", "print or change a connector's offsets", _offsets)
    offsets.add_argument("name", metavar="NAME")
    change = offsets.add_mutually_exclusive_group()
    change.add_argument("--reset", action="store_true", help="start from the beginning")
    change.add_argument("--set", metavar="JSON", help="new offsets, as this command prints them")


def _add(parser: CommandParser, name: str, text: str, run: Run) -> CommandParser:
    def run_with_files(options: Namespace) -> int:
        try:
            return run(options, _setup(options))
        except ConfigError as error:
            raise PabalError(str(error)) from None

    command = parser.add_request(name, text, run_with_files)
    command.add_argument("-g", "--group", help="the group of workers; default: none")
    command.add_argument(
        "--secret-folder",
        action="append",
        default=[],
        metavar="FOLDER",
        help="a folder whose files ${file:PATH} may read",
    )
    command.add_argument(
        "--secret-variables",
        metavar="PATTERN",
        help="the names that ${env:NAME} may read; default: all, but none for REST clients",
    )
    return command


def _add_control(parser: CommandParser, name: str, text: str, run: Run) -> CommandParser:
    command = _add(parser, name, text, run)
    command.add_argument(
        "-f",
        "--file",
        action="append",
        default=[],
        dest="files",
        metavar="FILE",
        help="take brokers, group and client settings from the worker's file",
    )
    return command


def _address(text: str) -> tuple[str, int]:
    host, _, number = text.rpartition(":")
    return host.strip("[]") or "127.0.0.1", port(number)


def _setup(options: Namespace) -> Setup:
    """What the files say, overridden by the command line."""
    setup = read_files(options.files)
    # A class such as "shop:Orders" may be in a module beside its file.
    sys.path += [os.path.dirname(os.path.abspath(path)) for path in options.files]
    setup.secret_folders += options.secret_folder
    setup.secret_variables = options.secret_variables or setup.secret_variables
    servers = options.bootstrap_server or setup.bootstrap_servers or servers_of(options)
    resolve = _secrets(setup).resolve
    setup.bootstrap_servers, setup.group = resolve(servers), resolve(options.group or setup.group)
    if security := security_settings(options):
        others = {name: value for name, value in setup.client.items() if name not in SECURITY}
        setup.client = others | security
    return setup


def _secrets(setup: Setup) -> Secrets:
    return Secrets(setup.secret_folders, setup.secret_variables)


def _protection(options: Namespace, setup: Setup) -> dict[str, Any]:
    """The `HttpSettings` of the REST interface."""
    given = http_options(options)
    if not options.rest:
        for name in given:
            raise PabalError(f"--{name.replace('_', '-')} protects the REST interface: add --rest")
        return {}
    in_toml = {f"http_{name}": value for name, value in setup.http.items()}
    more = rest_properties(command_properties(options))
    # In --command-config, ssl.* is for the brokers.
    more = {name: text for name, text in more.items() if not name.startswith("ssl.")}
    resolve = _secrets(setup).resolve
    with user_errors():
        return rest_settings(resolve(setup.rest | more), resolve(in_toml) | given)


def _connect(kind: type[C], options: Namespace, setup: Setup, **more: Any) -> C:
    with user_errors():
        return kind(
            setup.bootstrap_servers or "",
            group=setup.group,
            secret_folders=setup.secret_folders,
            secret_variables=setup.secret_variables,
            offsets_topic=setup.offsets_topic,
            timeout=options.timeout,
            **more,
            **setup.client,
        )


def _defined(name: str, setup: Setup) -> Definition:
    definition = define(name, setup.connectors[name], {}, _secrets(setup))
    if setup.group is not None:
        definition.check_shareable()
    return definition


def _run(options: Namespace, setup: Setup) -> int:
    if not (setup.connectors or setup.group or options.rest):
        raise PabalError("nothing to run: give a file with connectors, --group or --rest")
    for name in set(options.resnapshot) - set(setup.connectors):
        raise PabalError(f"--resnapshot: the files have no connector {name}")
    definitions = [_defined(name, setup) for name in setup.connectors]  # All, before one starts.
    definitions = [one.for_one_run() if options.once else one for one in definitions]
    protection = _protection(options, setup)
    logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
    logging.getLogger("pabal").setLevel(logging.DEBUG if options.verbose else logging.INFO)
    logging.getLogger("pabal.client").setLevel(logging.WARNING)
    with (
        contextlib.suppress(KeyboardInterrupt),
        interrupted_by_sigterm(),
        _connect(
            Worker,
            options,
            setup,
            data_folders=setup.data_folders + options.data_folder,
            plugin_modules=setup.plugin_modules + options.plugin_module,
        ) as worker,
    ):
        if options.rest:
            host, number = options.rest
            Hosting(worker).allow_folders_of(options.files)
            with user_errors():
                url = worker.serve(
                    host,
                    number,
                    allowed_hosts=options.allow_host,
                    converters=setup.converters,
                    **protection,
                )
            print(f"REST interface at {url}", file=sys.stderr, flush=True)
        if options.metrics:
            url = worker.serve_metrics(*options.metrics)
            print(f"metrics at {url}/metrics", file=sys.stderr, flush=True)
        for definition in definitions:
            _start(worker, definition, from_beginning=definition.name in options.resnapshot)
            if options.once and worker.group is not None:
                worker.restart(definition.name)  # The stored parts are those of an earlier run.
        if options.once:
            return _run_once(worker, options, setup)
        worker.run()
    if options.once:
        raise PabalError("interrupted before everything was copied")
    return 0


def _run_once(worker: Worker, options: Namespace, setup: Setup) -> int:
    try:
        worker.wait_until_caught_up(*setup.connectors, timeout=None, retries=options.retries)
    finally:
        statuses = [worker.status(name) for name in setup.connectors or worker.statuses()]
        _print_statuses(statuses, options)
    return 0


def _start(worker: Worker, definition: Definition, *, from_beginning: bool) -> None:
    Hosting(worker).store(definition, target="STOPPED" if from_beginning else None)
    if from_beginning:
        worker.stop(definition.name)
        try:
            worker.reset_offsets(definition.name)
        finally:
            worker.resume(definition.name)


def _check(options: Namespace, setup: Setup) -> int:
    if not setup.connectors:
        raise PabalError("the files have no connectors")
    with user_errors():
        check_settings(_secrets(setup).resolve(setup.client))
    results: list[dict[str, Any]] = []
    for name in setup.connectors:
        try:
            results.append({"name": name, "findings": _defined(name, setup).check()})
        except ConfigError as error:
            results.append({"name": name, "error": str(error)})
    print_descriptions(results, _print_check, as_json=options.json)
    return int(any("error" in result for result in results))


def _print_check(result: dict[str, Any]) -> None:
    if "error" in result:
        print_error(result["error"])
    else:
        print(f"{result['name']}: ok", *result["findings"], sep="\n  ")


def _plugins(_: Namespace) -> int:
    print_table(("CLASS", "STANDS FOR"), [*catalog.plugins().items(), *catalog.JAVA.items()])
    return 0


def _list(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        return _print_statuses(list(connectors.statuses().values()), options)


def _print_statuses(statuses: list[ConnectorStatus], options: Namespace) -> int:
    if options.json:
        return print_json([_document(status) for status in statuses])
    rows = [
        (
            *(one.name, one.type, one.state, len(one.tasks)),
            *(one.records, one.rejected, one.lag, _trouble(one)),
        )
        for one in statuses
    ]
    head = ("CONNECTOR", "TYPE", "STATE", "TASKS", "RECORDS", "REJECTED", "LAG", "ERROR")
    _print_rows(head, rows)
    return 0


def _trouble(status: ConnectorStatus) -> str | None:
    if status.problems and not status.error:
        return f"problem with {', '.join(status.problems)}"
    return status.error or (status.waiting_for and f"waits for {status.waiting_for}")


def _print_rows(head: tuple[str, ...], rows: list[Any]) -> None:
    if rows:
        cells = [
            ["–" if cell is None else str(cell).split("\n")[0] for cell in row] for row in rows
        ]
        print_table(head, cells)


def _document(status: ConnectorStatus) -> dict[str, Any]:
    return {**dataclasses.asdict(status), "state": status.state}


def _describe(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        documents = [
            {**_document(connectors.status(name)), "config": connectors.config(name)}
            for name in options.names
        ]
    return print_descriptions(documents, _print_connector, as_json=options.json)


def _print_connector(document: dict[str, Any]) -> None:
    print(f"{document['name']}: {document['type']}, {document['state']}")
    for name, value in document["config"].items():
        print(f"  {name} = {json.dumps(value, ensure_ascii=False)}")
    columns = ("id", "state", "worker_id", "records", "rate", "lag", "rejected", "retries")
    _print_rows(
        ("TASK", "STATE", "WORKER", "RECORDS", "PER SECOND", "LAG", "REJECTED", "RETRIES"),
        [[task[column] for column in columns] for task in document["tasks"]],
    )
    for task in document["tasks"]:
        problems = {f"problem with {name}": why for name, why in task["problems"].items()}
        troubles = {**problems, "waits for": task["waiting_for"], "last error": task["error"]}
        for name, value in {**task["details"], **troubles}.items():
            if value is not None:
                print(f"task {task['id']}, {name}: {value}")


def _act(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        getattr(connectors, options.action)(options.name)
        status = connectors.status(options.name)
    if status.type == "source" and status.target != "RUNNING":
        facts = [f"{key}: {value}" for task in status.tasks for key, value in task.details.items()]
        _warn_of_holding(f"until {status.name} is resumed", *facts)
    return _print_statuses([status], options)


def _warn_of_holding(until: str, *facts: str) -> None:
    warning = f"pabal: warning: a database keeps the unread changes on its disk {until}"
    print(warning, *facts, sep="\n  ", file=sys.stderr)


def _verify(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        return verify(connectors, options, setup.connectors)


def _delete(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        is_source = connectors.status(options.name).type == "source"
        release = options.release and setup.connectors.get(options.name, True)
        connectors.delete(options.name, release=release)
    if is_source and not release:
        _warn_of_holding("after a delete without --release")
    if options.json:
        return print_json({"deleted": options.name})
    print(f"deleted connector {options.name}")
    return 0


def _snapshot(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        connectors.snapshot(options.name, options.table)
        if options.wait:
            # A new client would count all that the connector has ever rejected.
            connectors.wait_until_caught_up(options.name, timeout=None, on_error="skip")
        is_running = connectors.status(options.name).state == "RUNNING"
    if options.json:
        return print_json({"connector": options.name, "table": options.table, "sent": options.wait})
    verb = "has sent" if options.wait else "sends"
    print(f"{options.name} {verb} {options.table} again{'' if is_running else ' when it runs'}")
    return 0


def _offsets(options: Namespace, setup: Setup) -> int:
    with _connect(Connectors, options, setup) as connectors:
        if options.reset:
            connectors.reset_offsets(options.name)
        elif options.set is not None:
            try:
                given = json.loads(options.set)
            except (ValueError, RecursionError) as error:
                raise PabalError(f"--set is not valid JSON: {error}") from None
            offsets = given.get("offsets", [given]) if isinstance(given, dict) else given
            connectors.set_offsets(options.name, offsets)
        return print_json({"offsets": connectors.offsets(options.name)})
