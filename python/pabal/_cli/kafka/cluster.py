"""``pabal kafka-cluster``: prints a cluster's id and its nodes, or unregisters a broker."""

from collections.abc import Sequence

from pabal._cli.kafka.tool import admin_settings, cluster_of, connected, tool_parser
from pabal._cli.parser import node_id
from pabal._cli.terminal import printable
from pabal._client import requests

__all__ = ["main"]

_ACTIONS = {"cluster-id": [], "list-endpoints": ["include-fenced-brokers"], "unregister": ["id!"]}


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-cluster")
    parser.add_argument("-b", dest="bootstrap_server", metavar="HOST:PORT")
    parser.add_argument("--command-config", "--config", "-c", metavar="FILE")
    parser.add_controller_option("-C")
    parser.add_argument("--include-fenced-brokers", action="store_true")
    parser.add_argument("--id", "-i", type=node_id, help="the broker to unregister")
    parser.set_defaults(timeout=None)
    options = parser.parse_action(arguments, _ACTIONS)
    parser.forbid("include-fenced-brokers", "bootstrap-controller")
    if options.action == "unregister":
        with connected(options) as admin:
            requests.cluster.unregister_broker(admin, options.id)
        print(f"Broker {options.id} is no longer registered.")
        return 0
    cluster = cluster_of(options, *admin_settings(options), fenced=options.include_fenced_brokers)
    if options.action == "cluster-id":
        print(f"Cluster ID: {printable(cluster.cluster_id)}")
        return 0

    nodes = cluster.brokers
    columns: list[tuple[str, int, Sequence[object]]] = [
        ("ID", 10, [node.id for node in nodes]),
        ("HOST", max((len(node.host) for node in nodes), default=0), [node.host for node in nodes]),
        ("PORT", 10, [node.port for node in nodes]),
        (
            "RACK",
            max((len(node.rack) for node in nodes if node.rack), default=10),
            [node.rack or "null" for node in nodes],
        ),
    ]
    if not options.bootstrap_controller:
        columns += [("STATE", 10, ["fenced" if node.is_fenced else "unfenced" for node in nodes])]
    kind = "controller" if options.bootstrap_controller else "broker"
    columns += [("ENDPOINT_TYPE", 15, [kind] * len(nodes))]
    padded = [
        [printable(cell).ljust(width) for cell in (head, *cells)] for head, width, cells in columns
    ]
    for row in zip(*padded, strict=True):
        print(*row)
    return 0
