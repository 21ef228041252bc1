"""``pabal cluster give-up``: lets a partition go on without records that no replica has intact."""

import warnings
from argparse import Namespace

from pabal._cli.connection import connected, nearest_topic
from pabal._cli.parser import CommandParser, partition
from pabal._cli.terminal import confirm, print_json, printable
from pabal._client import requests
lazy from pabal._protocol.partitions import TopicPartition

__all__ = ["add_give_up_command"]


def add_give_up_command(parser: CommandParser) -> None:
    """Add this subcommand to ``pabal cluster``."""
    command = parser.add_request(
        "give-up", "drop the damaged records of a partition that no replica has intact", _give_up
    )
    command.add_argument("topic", metavar="TOPIC", help="the topic's name")
    command.add_argument(
        "partition", type=partition, metavar="PARTITION", help="the partition's number"
    )
    command.add_argument(
        "--force",
        action="store_true",
        help="drop the records even if a replica that may have them is offline",
    )


def _give_up(options: Namespace) -> int:
    damaged = TopicPartition(options.topic, options.partition)
    name = f"{options.topic}-{options.partition}"
    with connected(options) as admin:
        with nearest_topic(admin, options.topic):
            requests.topics.describe(admin, options.topic)
        by_broker = requests.damage.ranges(admin, damaged, force=options.force)
        spans = [(broker, span) for broker, own in by_broker.items() for span in own]
        for broker, span in spans:
            message = f"broker {broker} drops what it cannot heal of {name} at {span}"
            warnings.warn(printable(message), RuntimeWarning, stacklevel=1)
        if spans:
            confirm()
            requests.damage.give_up(admin, damaged, by_broker)
    if options.json:
        return print_json([{"broker": broker, **vars(span)} for broker, span in spans])
    print(f"{name} can be read again" if spans else f"no damage is known in {name}")
    return 0
