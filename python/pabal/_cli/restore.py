"""``pabal restore``: puts the topics and groups of a backup into a running cluster."""

from argparse import BooleanOptionalAction, Namespace

from pabal._cli.backups import add_location, add_selection, backups_of, print_report
from pabal._cli.connection import connected, user_errors
from pabal._cli.parser import CommandParser, count
from pabal.admin._backups.collection import repository_at
from pabal.admin._backups.restoring import restore_into, time_limit
from pabal.admin._backups.selection import Selection

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal restore``."""
    parser.add_request_options(_restore)
    add_location(parser)
    add_selection(parser)
    parser.add_argument(
        "--number", type=count, metavar="N", help="the backup's number; default: the latest"
    )
    parser.add_argument(
        "--until",
        metavar="TIME",
        help="restore only records before a time like 2026-11-21T10:00:00Z, or a duration ago "
        "like 2h",
    )
    parser.add_argument(
        "--acls",
        action=BooleanOptionalAction,
        help="restore the ACLs and quotas; by default, only if all topics are restored into "
        "another cluster",
    )


def _restore(options: Namespace) -> int:
    with user_errors():
        selection = Selection(options.topics, options.exclude, options.groups)
        until = time_limit(options.until)
    repository = repository_at(backups_of(options), options.timeout)
    with connected(options) as client:
        report = restore_into(
            client, repository, selection, number=options.number, until=until, acls=options.acls
        )
    return print_report(report, options)
