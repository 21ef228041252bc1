"""``pabal kafka-leader-election``: elects preferred or unclean leaders (KIP-460)."""

from collections.abc import Sequence

from pabal._cli.kafka import java
from pabal._cli.kafka.partition_files import read_partitions
from pabal._cli.kafka.tool import connected, tool_parser
from pabal._cli.parser import partition
from pabal._cli.terminal import printable
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.errors import ElectionNotNeededError, PabalError

__all__ = ["main"]

_EXAMPLE = '{"partitions": [{"topic": "orders", "partition": 0}]}'


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-leader-election")
    parser.add_argument("--command-config", "--admin.config", metavar="FILE")
    parser.add_argument(
        "--election-type", type=str.upper, choices=["PREFERRED", "UNCLEAN"], required=True
    )
    which = parser.add_mutually_exclusive_group(required=True)
    which.add_argument("--all-topic-partitions", action="store_true")
    which.add_argument("--path-to-json-file", metavar="FILE", help=_EXAMPLE)
    which.add_argument("--topic")
    parser.add_argument("--partition", type=partition)
    parser.set_defaults(timeout=None)
    options = parser.parse_args(arguments)
    parser.require("topic", "partition")
    parser.require("partition", "topic")
    wanted = None
    if options.path_to_json_file is not None:
        wanted = list(read_partitions(options.path_to_json_file, _EXAMPLE, lambda _entry: None))
    elif options.topic is not None:
        wanted = [TopicPartition(options.topic, options.partition)]
    with connected(options) as admin:
        unclean = options.election_type == "UNCLEAN"
        outcomes = requests.replicas.elect_leaders(admin, wanted, unclean=unclean)

    election = f"leader election ({options.election_type})"
    elected = [one for one, error in outcomes.items() if error is None]
    kept = [one for one, error in outcomes.items() if isinstance(error, ElectionNotNeededError)]
    titles = {f"Successfully completed {election}": elected, "Valid replica already elected": kept}
    for title, partitions in titles.items():
        if found := java.hash_order(partitions):
            print(f"{title} for partitions {', '.join(f'{topic}-{at}' for topic, at in found)}")
    failed = {
        one: error
        for one, error in outcomes.items()
        if error and not isinstance(error, ElectionNotNeededError)
    }
    for one in java.hash_order(failed):
        topic, index = one
        reason = java.exception_text(failed[one], str(failed[one]))
        print(printable(f"Error completing {election} for partition: {topic}-{index}: {reason}"))
    if failed:
        raise PabalError(f"{len(failed)} replica(s) could not be elected")
    return 0
