"""``pabal backup``: backs a cluster up, and lists, verifies and prunes its backups."""

from argparse import ArgumentTypeError, Namespace
from dataclasses import asdict
from typing import Any

from pabal._base.duration import duration_in
from pabal._base.plurals import counted
from pabal._cli.connection import connected, user_errors
from pabal._cli.parser import CommandParser, count
from pabal._cli.terminal import print_json, print_table, size_text
from pabal.admin._backups import Backups, Report
from pabal.admin._backups.collection import repository_at
from pabal.admin._backups.restoring import time_limit
from pabal.admin._backups.saving import save
from pabal.admin._backups.selection import Selection

__all__ = ["add_location", "add_options", "add_selection", "backups_of", "print_report"]

_HAS_PROBLEMS = 3  # The exit status of a run that has finished; 1 means that nothing has changed.


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal backup``."""
    parser.default_command = "create"
    create = parser.add_request("create", "add a backup; the default command", _create)
    add_location(create)
    add_selection(create)
    create.add_argument(
        "--full",
        action="store_true",
        help="save everything again, without the data of earlier backups",
    )
    create.add_argument(
        "--since", metavar="TIME", help="save only records since a time, or a duration ago like 2h"
    )
    create.add_argument(
        "--force",
        action="store_true",
        help="go on even if the cluster lacks topics or records of the previous backup",
    )
    commands = {}
    for name, text, run in (
        ("list", "list the backups", _list),
        ("verify", "read backups and check them; exit with 1 if one is damaged", _verify),
        ("prune", "delete old backups, and the data that only they use", _prune),
    ):
        command = commands[name] = parser.add_command(name, text)
        add_location(command)
        command.add_argument("--json", action="store_true", help="print JSON")
        command.set_defaults(run=run)
    verify, prune = commands["verify"], commands["prune"]
    verify.add_argument("--number", type=count, metavar="N", help="only this backup")
    prune.add_argument("--keep", type=count, metavar="N", help="keep the latest N backups")
    prune.add_argument(
        "--older-than",
        type=_age,
        metavar="AGE",
        help="delete only backups that are older than this, e.g. 30d",
    )
    prune.add_argument("--dry-run", action="store_true", help="only say what would be deleted")
    prune.add_argument(
        "--force", action="store_true", help="delete backups even if they may be the last good copy"
    )


def _age(text: str) -> str:
    if duration_in(text) is None:
        raise ArgumentTypeError(f"expected an age with its unit, such as 30d or 12h, not {text!r}")
    return text


def add_location(command: CommandParser) -> None:
    """Add the options that say where the backups are."""
    command.add_argument("path", metavar="PATH", help="a folder, or s3://bucket/prefix")
    command.add_argument(
        "--endpoint", metavar="URL", help="the address of an S3 server other than Amazon's"
    )


def add_selection(command: CommandParser) -> None:
    """Add the options that choose topics and groups."""
    for option, text in (
        ("--topics", "regular expressions that match whole names; default: all"),
        ("--exclude", "topics that are left out although they match"),
        (
            "--groups",
            "regular expressions for groups; default: all that have read these topics; '' for none",
        ),
    ):
        command.add_argument(option, action="extend", nargs="+", metavar="PATTERN", help=text)


def backups_of(options: Namespace) -> Backups:
    """Return the backups that a command is for."""
    with user_errors():
        return Backups(options.path, endpoint=options.endpoint)


def print_report(report: Report, options: Namespace) -> int:
    """Print the report of a backup or a restore, and return the exit status."""
    if options.json:
        print_json(_document(report))
    else:
        print(report)
    return _HAS_PROBLEMS if report.problems else 0


def _document(report: Report) -> dict[str, Any]:
    return asdict(report) | {"time": report.time.isoformat()}


def _create(options: Namespace) -> int:
    with user_errors():
        selection = Selection(options.topics, options.exclude, options.groups)
        since = time_limit(options.since, "since")
    repository = repository_at(backups_of(options), options.timeout)
    with connected(options) as client:
        report = save(
            client, repository, selection, since=since, full=options.full, force=options.force
        )
    return print_report(report, options)


def _list(options: Namespace) -> int:
    reports = backups_of(options).list()
    if options.json:
        return print_json([*map(_document, reports)])
    rows = [
        (
            str(report.number),
            f"{report.time:%Y-%m-%dT%H:%M:%SZ}",
            *(str(len(names)) for names in (report.topics, report.groups)),
            *map(size_text, (report.size_bytes, report.new_bytes)),
            str(len(report.problems)),
        )
        for report in reports
    ]
    print_table(("NUMBER", "TIME", "TOPICS", "GROUPS", "SIZE", "NEW", "PROBLEMS"), rows)
    return 0


def _verify(options: Namespace) -> int:
    numbers = backups_of(options).verify(options.number)
    if options.json:
        return print_json({"intact": numbers})
    print(counted(len(numbers), "backup is", "backups are"), "intact")
    return 0


def _prune(options: Namespace) -> int:
    with user_errors():
        numbers = backups_of(options).prune(
            keep=options.keep,
            older_than=options.older_than,
            dry_run=options.dry_run,
            force=options.force,
        )
    if options.json:
        return print_json({"deleted": numbers})
    action = "would delete" if options.dry_run else "deleted"
    last = f", up to number {numbers[-1]}" if numbers else ""
    print(f"{action} {counted(len(numbers), 'backup')}{last}")
    return 0
