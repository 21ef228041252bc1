"""``pabal kafka-broker-api-versions``: prints the requests that each broker serves."""

from collections.abc import Sequence

from pabal._cli.kafka.tool import UNREACHABLE, add_command_config, connected, tool_parser
from pabal._cli.terminal import printable
from pabal._client import requests
from pabal._protocol.record_layouts import APIS, Layout

__all__ = ["main"]


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-broker-api-versions")
    add_command_config(parser)
    known = {key: (name, request) for name, (key, request, _) in APIS.items()}
    with connected(parser.parse_args(arguments)) as admin:
        for broker in requests.cluster.describe(admin).brokers:
            details = f"id: {broker.id} rack: {broker.rack or 'null'} isFenced: false"
            node = printable(f"{broker.host}:{broker.port} ({details})")
            try:
                versions = requests.cluster.api_versions(admin, broker.id)
            except UNREACHABLE as error:
                # As in Kafka, this is no failure: a container may advertise an outside address.
                print(f"{node} -> ERROR: {printable(error)}")
                continue
            lines = (_line(key, *versions[key], known.get(key)) for key in sorted(versions))
            print(f"{node} -> (", ",\n".join(lines), ")", sep="\n")
    return 0


def _line(key: int, low: int, high: int, api: tuple[str, Layout] | None) -> str:
    served = f"({key}): {low}" if low == high else f"({key}): {low} to {high}"
    if api is None:
        return f"\tUNKNOWN{served}"
    name, request = api
    if low > request.high or high < request.low:
        return f"\t{name}{served} [unusable: node too {'new' if low > request.high else 'old'}]"
    return f"\t{name}{served} [usable: {min(high, request.high)}]"
