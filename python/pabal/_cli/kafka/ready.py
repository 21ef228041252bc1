"""``pabal kafka-ready``: waits for brokers, as ``cub kafka-ready`` does in Confluent's images."""

from collections.abc import Sequence

from pabal._base.arguments import INT32
from pabal._base.real_time import attempts, monotonic
from pabal._cli.connection import open_client
from pabal._cli.kafka.tool import UNREACHABLE, ToolParser, admin_settings
from pabal._cli.parser import whole
from pabal._client import requests
from pabal.errors import PabalError

__all__ = ["main"]


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = ToolParser(prog="kafka-ready", allow_abbrev=False)
    parser.add_argument("brokers", type=whole(1, INT32), help="how many brokers have to run")
    parser.add_argument("seconds", type=whole(1, INT32), help="how long to wait")
    parser.add_argument("--bootstrap-server", "-b", metavar="HOST:PORT")
    parser.add_argument("--config", "-c", dest="command_config", metavar="FILE")
    parser.add_argument("-z", dest="zookeeper", help="not supported")
    options = parser.parse_args(arguments)
    if options.zookeeper:
        parser.error("ZooKeeper is not supported: replace -z with -b and the address of a broker")
    options.timeout = 1000 * options.seconds
    deadline = monotonic() + options.seconds
    servers, settings = admin_settings(options)
    for left in attempts(deadline, 0.05, 0.5):
        try:
            with open_client(servers, settings) as admin:
                count = len(requests.cluster.running_brokers(admin.within(left)))
        except UNREACHABLE as error:
            problem = str(error)
            continue
        if count >= options.brokers:
            return 0
        problem = f"only {count} of {options.brokers} brokers run"
    raise PabalError(f"the cluster is not ready after {options.seconds} s: {problem}")
