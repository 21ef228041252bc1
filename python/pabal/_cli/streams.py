"""``pabal streams``: runs, checks, inspects and resets stream processing programs."""

from __future__ import annotations

import dataclasses
import logging
import warnings
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from pabal._base.arguments import INT32
from pabal._base.plurals import counted
from pabal._cli.client_properties import client_settings, properties_of, settings_of
from pabal._cli.connection import servers_of, user_errors
from pabal._cli.http_options import add_http_options, http_options
from pabal._cli.parser import CommandParser, settings_in, whole
from pabal._cli.program_loading import load_program, program_id
from pabal._cli.records import exact_dumps
from pabal._cli.terminal import print_json, print_table
from pabal._client.client_security import with_defaults
from pabal.errors import PabalError
from pabal.streams._building.changes import require_compatible
from pabal.streams._drops import DROP_COLUMNS, Drops, drop_rows
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import ProgramTopic
from pabal.streams._live.remote import Remote
from pabal.streams._live.reset import reset
from pabal.streams._live.routes import DEFAULT_ROWS, MOST_ROWS
from pabal.streams._program import Streams, command_line, preparation_of
from pabal.streams._reports import TASK_COLUMNS, Report, task_rows
from pabal.streams._times import (
    PARTITION_COLUMNS,
    WINDOW_COLUMNS,
    partition_rows,
    times_of,
    window_rows,
)
from pabal.streams.settings import STREAMS, http_settings, merged_settings

__all__ = ["add_options"]

_PROGRAM = "FILE.py:NAME or MODULE:NAME"


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal streams``."""
    run = _add(parser, "run", "run an instance of a program until SIGTERM", _run)
    run.add_argument(
        "--until", choices=["end"], help="read the existing records, close all windows, and exit"
    )
    run.add_argument(
        "--keep-windows-open",
        action="store_true",
        help="with --until: leave unfinished windows open for the next run",
    )
    _add(parser, "plan", "print the steps, and what a start would create and keep", _plan)
    remove = _add(parser, "reset", "remove positions, internal topics and local state", _reset)
    remove.add_argument("--dry-run", action="store_true", help="only print what would be removed")

    either = f"{_PROGRAM}, or the program's id"
    _add(parser, "describe", "print instances, tasks, lag, drops and time", _describe, either)
    for action, text in (("pause", "stop reading sources"), ("resume", "read sources again")):
        command = _add(parser, action, f"have the running instances {text}", _act, either)
        command.add_argument(
            "step", nargs="?", metavar="STEP", help="a source, sink or table; default: all"
        )
        command.set_defaults(action=action)
    query = _add(parser, "query", "print rows of a table as JSON", _query, either)
    query.add_argument("table", metavar="TABLE")
    query.add_argument(
        "key", nargs="?", metavar="KEY", help="as in a record: a text, a number or a JSON array"
    )
    query.add_argument(
        "--limit",
        type=whole(1, MOST_ROWS),
        default=DEFAULT_ROWS,
        metavar="N",
        help=f"without a key, print at most N rows; default: {DEFAULT_ROWS}",
    )


def _add(
    parser: CommandParser,
    name: str,
    text: str,
    run: Callable[[Namespace], int],
    program: str = _PROGRAM,
) -> CommandParser:
    command = parser.add_request(name, text, run)
    command.add_argument("program", metavar="PROGRAM", help=program)
    command.add_argument(
        "-X",
        "--client-config",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a setting, e.g. state.dir=/var/lib/shop; repeatable",
    )
    add_http_options(command)
    return command


def _connection(options: Namespace, program: Streams | None) -> tuple[Any, dict[str, Any]]:
    """The servers and settings: those of the program, overridden by the command line."""
    with user_errors():
        given = client_settings(settings_in(options.client_config).items(), STREAMS)
        given = with_defaults(given | http_options(options), _settings_in(options.command_config))
    configured = given.pop("bootstrap_servers", None)
    servers = options.bootstrap_server or configured or (program and program.servers)
    plain = Namespace(bootstrap_server=servers, command_config=None)
    limit = {"default_api_timeout_ms": min(options.timeout * 1000, INT32)}
    return servers or servers_of(plain), merged_settings(
        limit, program.settings if program else {}, given
    )


def _settings_in(file: str | None) -> dict[str, Any]:
    """Unknown names are passed over, except those that were meant to protect the port."""
    properties = properties_of(file)
    protecting = [(name, text) for name, text in properties.items() if name.startswith("http.")]
    words = [f"{name}={text}" for name, text in properties.items()]
    return settings_of(STREAMS, None, words) | client_settings(protecting, STREAMS)


@contextmanager
def _loading(options: Namespace) -> Iterator[None]:
    """Let sources without a type find their columns on the servers of the command line."""
    token = command_line.set(partial(_connection, options))
    try:
        yield
    finally:
        command_line.reset(token)


def _program(options: Namespace) -> Streams:
    with _loading(options):
        return load_program(options.program)


def _clients(options: Namespace, program: Streams | None) -> Clients:
    with user_errors():
        return Clients(*_connection(options, program))


def _run(options: Namespace) -> int:
    program = _program(options)
    logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
    logging.getLogger("pabal").setLevel(logging.INFO)
    logging.getLogger("pabal.client").setLevel(logging.WARNING)
    servers, settings = _connection(options, program)
    closes = not options.keep_windows_open
    with user_errors():
        program.run(servers, until=options.until, close_windows=closes, **settings)
    return 0


def _plan(options: Namespace) -> int:
    program = _program(options)
    with user_errors(), _clients(options, program) as clients:
        preparation = preparation_of(program, clients)
    changes, missing = preparation.changes, preparation.missing
    if options.json:
        state = [dataclasses.asdict(change) for change in changes]
        print_json({"steps": program.describe(), "state": state, "new_topics": missing})
    else:
        print(program.describe())
        _print_rows(("state", "change", "details"), [(c.store, c.kind, c.details) for c in changes])
        _print_rows(("new topic", "partitions"), missing.items())
    require_compatible(changes)
    return 0


def _reset(options: Namespace) -> int:
    program = _program(options)
    with user_errors(), _clients(options, program) as clients:
        found = reset(clients, program.plan(), dry_run=options.dry_run)
    folders = [str(folder) for folder in found.folders]
    if options.json:
        return print_json({**dataclasses.asdict(found), "folders": folders})
    things = [f"the positions in {counted(len(found.positions), 'partition')}"]
    things = things if found.positions else []
    things += [f"the topic {name}" for name in found.topics]
    things += [f"the folder {folder}" for folder in folders]
    verb = "would remove" if options.dry_run else "removed"
    print("\n".join(f"{verb} {thing}" for thing in things) or f"{program.id} has nothing to reset")
    return 0


def _instances(options: Namespace, *, needs_all: bool = False) -> tuple[Remote, list[Report]]:
    """A client, and the reports of the instances that answer it. There is at least one."""
    with _loading(options):
        name, program = program_id(options.program)
    with _clients(options, program) as clients:
        with user_errors():
            remote = Remote(clients, name, http_settings(clients.settings))
        urls = ProgramTopic(clients, name, set(clients.admin.list_topics())).urls
        reports, denials = remote.reports_of(urls, name, clients.cluster_id)
        members = clients.member_count(name)
    if not reports and not members:
        raise PabalError(f"no instance of {name} is running")
    if len(reports) < members:
        silent = ", ".join(sorted(set(urls) - {report["url"] for report in reports}))
        cause = "; ".join(map(str, denials)) or (
            f"no answer came from {silent or 'the others'}. An instance on another machine needs "
            "application.server=HOST:PORT"
        )
        problem = (
            f"{name} has {counted(members, 'instance')}, of which {len(reports)} answered; {cause}"
        )
        if needs_all or not reports:
            raise PabalError(problem)
        warnings.warn(problem, RuntimeWarning, stacklevel=1)
    return remote, reports


def _describe(options: Namespace) -> int:
    _, reports = _instances(options)
    if options.json:
        return print_json(reports)
    print(f"{reports[0]['id']}: {counted(len(reports), 'instance')}")
    _print_rows(
        ("instance", "state", "threads", "error"),
        [(one["url"], one["state"], len(one["threads"]), one["error"]) for one in reports],
    )
    tasks = [(*row, report["url"]) for report in reports for row in task_rows(report)]
    _print_rows((*TASK_COLUMNS, "instance"), tasks)
    _print_rows(DROP_COLUMNS, drop_rows(Drops(reports)))
    times = times_of(reports)
    _print_rows(PARTITION_COLUMNS, partition_rows(times))
    _print_rows(WINDOW_COLUMNS, window_rows(times))
    return 0


def _act(options: Namespace) -> int:
    remote, reports = _instances(options, needs_all=True)
    paused = {
        url: remote.request(url, "POST", [options.action], options.timeout, step=options.step)
        for url in (report["url"] for report in reports)
    }
    if options.json:
        return print_json(paused)
    for url, answer in paused.items():
        print(f"{url}: paused {', '.join(answer['paused']) or 'nothing'}")
    return 0


def _query(options: Namespace) -> int:
    remote, reports = _instances(options)
    url = min(reports, key=lambda report: (not report["is_newest"], bool(report["error"])))["url"]
    path = ["tables", options.table]
    if options.key is not None:
        answer = remote.request(url, "GET", [*path, options.key], options.timeout)
    else:
        answer = remote.request(url, "GET", path, options.timeout, limit=options.limit)
    is_one_document = options.json or options.key is not None
    for document in [answer] if is_one_document else answer:
        print(exact_dumps(document, indent=2 if options.json else None))
    return 0


def _print_rows(head: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    if cells := [[str(cell) for cell in row] for row in rows]:
        print()
        print_table([column.upper() for column in head], cells)
