"""Compares pabal's versions of Kafka's console tools with the originals: standard output byte by
byte, exit status, and the records sent. Both talk to pabal's brokers, so only the tools differ.

The results of Kafka's tools are stored in ``console/*.txt``, so the comparison needs no Java. To
add a case, add its command there; ``PABAL_REWRITE=1`` in the environment stores Kafka's results.
"""

from __future__ import annotations

import io
import os
import subprocess
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import redirect_stdout
from difflib import unified_diff
from pathlib import Path
from unittest import mock

import pytest

from conformance.console import clusters
from conformance.console.transcript import Tool, replayed
from conformance.kafka import KafkaReference
from pabal.command.cli import main

FOLDER = Path(__file__).with_name("console")
CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-delegation-tokens": "DelegationTokenCommand",
    "kafka-delete-records": "DeleteRecordsCommand",
    "kafka-get-offsets": "GetOffsetShell",
    "kafka-topics": "TopicCommand",
}
CLUSTERS = {
    "consumer_groups": clusters.shop_with_members,
    "broker_down": clusters.broker_down,
    "acls": clusters.secured,
    "delegation_tokens": clusters.secured,
    "users_and_quotas": clusters.secured,
}


@pytest.fixture(scope="module")
def kafkas_tool(kafka: KafkaReference) -> Iterator[Tool]:
    # The tools log to the standard error, as with Kafka's scripts.
    logging = "org.apache.logging.log4j.simple.SimpleLoggerContextFactory"
    command = ["java", "-XX:TieredStopAtLevel=1", f"-Dlog4j2.loggerContextFactory={logging}"]
    command += ["-cp", f"{kafka.libs}/*", str(FOLDER / "ToolRunner.java")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as java:

        def run(words: list[str], given: bytes) -> tuple[int, bytes]:
            assert java.stdin and java.stdout
            tool = f"org.apache.kafka.tools.{CLASSES[words[0]]}"
            fields = [tool.encode(), given, *map(str.encode, words[1:])]
            java.stdin.write(b" ".join(map(b64encode, fields)) + b"\n")
            java.stdin.flush()
            status, output = java.stdout.readline().split(b" ")
            return int(status), b64decode(output)

        yield run


def pabals_tool(words: list[str], given: bytes) -> tuple[int, bytes]:
    output = io.BytesIO()
    stdout = io.TextIOWrapper(output, "utf-8", write_through=True)
    with mock.patch("sys.stdin", io.TextIOWrapper(io.BytesIO(given))), redirect_stdout(stdout):
        return main(words), output.getvalue()


@pytest.mark.parametrize("file", sorted(FOLDER.glob("*.txt")), ids=lambda file: file.stem)
def test_the_results_are_those_of_kafkas_tools(
    file: Path, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    def session(tool: Tool) -> list[str]:
        with CLUSTERS.get(file.stem, clusters.shop)() as cluster:
            return list(replayed(file.read_text("utf-8"), tool, cluster, tmp_path))

    if os.environ.get("PABAL_REWRITE"):
        lines = session(request.getfixturevalue("kafkas_tool"))
        file.write_text("\n".join(lines) + "\n", "utf-8")
    expected = file.read_text("utf-8").splitlines()
    differences = list(unified_diff(expected, session(pabals_tool), "Kafka", "pabal", lineterm=""))
    if differences:
        pytest.fail("\n".join(differences), pytrace=False)
