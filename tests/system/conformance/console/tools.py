"""Runs Kafka's console tools, and pabal's versions of them."""

from __future__ import annotations

import io
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, redirect_stdout
from unittest import mock

from pabal._cli.cli import main
from support.kafka import QUICK_START, KafkaReference
from support.tool_runner import ToolRunner
from system.conformance.console.transcript import Tool

CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-cluster": "ClusterTool",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-delegation-tokens": "DelegationTokenCommand",
    "kafka-delete-records": "DeleteRecordsCommand",
    "kafka-features": "FeatureCommand",
    "kafka-get-offsets": "GetOffsetShell",
    "kafka-leader-election": "LeaderElectionCommand",
    "kafka-log-dirs": "LogDirsCommand",
    "kafka-metadata-quorum": "MetadataQuorumCommand",
    "kafka-share-groups": "consumer.group.ShareGroupCommand",
    "kafka-streams-application-reset": "StreamsResetter",
    "kafka-streams-groups": "streams.StreamsGroupCommand",
    "kafka-topics": "TopicCommand",
}


@contextmanager
def kafkas_tools(kafka: KafkaReference) -> Iterator[Tool]:
    """One JVM that runs the tools."""
    # The tools log to the standard error, as with Kafka's scripts.
    logging = "org.apache.logging.log4j.simple.SimpleLoggerContextFactory"
    command = ["java", *QUICK_START, f"-Dlog4j2.loggerContextFactory={logging}"]
    with closing(ToolRunner([*command, "-cp", f"{kafka.libs}/*"])) as java:

        def run(words: list[str], given: bytes) -> tuple[int, bytes]:
            done = java.run(f"org.apache.kafka.tools.{CLASSES[words[0]]}", words[1:], given)
            sys.stderr.write(done.stderr.decode(errors="replace"))
            return done.returncode, done.stdout

        yield run


def pabals_tool(words: list[str], given: bytes) -> tuple[int, bytes]:
    output = io.BytesIO()
    stdout = io.TextIOWrapper(output, "utf-8", write_through=True)
    with mock.patch("sys.stdin", io.TextIOWrapper(io.BytesIO(given))), redirect_stdout(stdout):
        return main(words), output.getvalue()
