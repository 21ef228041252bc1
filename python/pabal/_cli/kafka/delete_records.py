"""``pabal kafka-delete-records``: deletes the records before the offsets in a JSON file."""

from __future__ import annotations

from collections.abc import Sequence

from pabal._base.arguments import INT64, whole
from pabal._cli.kafka import java
from pabal._cli.kafka.partition_files import read_partitions
from pabal._cli.kafka.tool import UNREACHABLE, add_command_config, connected, tool_parser
from pabal._client import requests
from pabal.errors import KafkaError

__all__ = ["main"]

_EXAMPLE = '{"partitions": [{"topic": "orders", "partition": 0, "offset": 7}], "version": 1}'


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-delete-records")
    add_command_config(parser)
    parser.add_argument("--offset-json-file", required=True, metavar="FILE", help=_EXAMPLE)
    options = parser.parse_args(arguments)
    offsets = read_partitions(
        options.offset_json_file, _EXAMPLE, lambda entry: whole(entry["offset"], "offset", -INT64)
    )
    with connected(options) as admin:
        print("Executing records delete operation")
        print("Records delete operation completed:")
        for one, offset in offsets.items():
            try:
                start = requests.offsets.delete_records(admin, {one: offset}).one()
                result = f"low_watermark: {start}"
            except UNREACHABLE:
                raise
            except KafkaError as error:
                result = f"error: {java.exception_text(error)}"
            print(f"partition: {one.topic}-{one.partition}\t{result}")
    return 0
