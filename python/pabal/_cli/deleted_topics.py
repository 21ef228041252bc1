"""``pabal topic undelete`` and ``pabal topic list --deleted``."""

import warnings
from argparse import Namespace

from pabal._base.plurals import counted
from pabal._cli.connection import connected
from pabal._cli.parser import CommandParser
from pabal._client import requests
lazy from pabal._base.display import size_text
lazy from pabal._cli.terminal import print_json, print_table

__all__ = ["add_undelete_command", "list_deleted"]


def add_undelete_command(parser: CommandParser) -> None:
    """Add this subcommand to ``pabal topic``."""
    command = parser.add_request(
        "undelete", "bring back a deleted topic that brokers still keep", _undelete
    )
    command.add_argument("name", metavar="TOPIC")
    command.add_argument(
        "--as",
        dest="new_name",
        metavar="NAME",
        help="give the topic this name, if the old one is in use",
    )
    command.add_argument(
        "--id", metavar="ID", help="the topic's id, if several deleted topics have the name"
    )
    command.add_argument(
        "--force", action="store_true", help="undelete even if some partitions may lack records"
    )


def list_deleted(options: Namespace) -> int:
    """Print the topics that can be undeleted."""
    with connected(options) as admin:
        topics = requests.deleted_topics.listed(admin)
    if options.json:
        return print_json(
            [vars(topic) | {"deleted_at": topic.deleted_at.isoformat()} for topic in topics]
        )
    rows = [
        (topic.name, f"{topic.deleted_at:%F %T %Z}", size_text(topic.size_bytes), topic.id)
        for topic in topics
    ]
    print_table(("TOPIC", "DELETED", "ON DISKS", "ID"), rows)
    return 0


def _undelete(options: Namespace) -> int:
    with connected(options) as admin:
        topic, losses = requests.deleted_topics.undelete(
            admin, options.name, new_name=options.new_name, topic_id=options.id, force=options.force
        )
    name = options.new_name or options.name
    for loss in losses:
        warnings.warn(loss, RuntimeWarning, stacklevel=1)
    if options.json:
        return print_json({"name": name, "partitions": topic.partition_count, "losses": losses})
    print(f"{name} is back with {counted(topic.partition_count, 'partition')}")
    print("Groups have lost their offsets in it: set them with pabal group reset.")
    return 0
