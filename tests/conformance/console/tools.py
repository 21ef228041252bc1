"""Runs Kafka's console tools, and pabal's versions of them."""

from __future__ import annotations

import io
import subprocess
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from pathlib import Path
from unittest import mock

from conformance.console.transcript import Tool
from conformance.kafka import KafkaReference
from pabal.command.cli import main

CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-delegation-tokens": "DelegationTokenCommand",
    "kafka-delete-records": "DeleteRecordsCommand",
    "kafka-get-offsets": "GetOffsetShell",
    "kafka-streams-application-reset": "StreamsResetter",
    "kafka-streams-groups": "streams.StreamsGroupCommand",
    "kafka-topics": "TopicCommand",
}


@contextmanager
def kafkas_tools(kafka: KafkaReference) -> Iterator[Tool]:
    """One JVM that runs the tools."""
    # The tools log to the standard error, as with Kafka's scripts.
    logging = "org.apache.logging.log4j.simple.SimpleLoggerContextFactory"
    command = ["java", "-XX:TieredStopAtLevel=1", f"-Dlog4j2.loggerContextFactory={logging}"]
    command += ["-cp", f"{kafka.libs}/*", str(Path(__file__).with_name("ToolRunner.java"))]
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
