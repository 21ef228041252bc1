"""Java's Kafka Streams and its tools run against pabal, in both group protocols."""

from __future__ import annotations

import contextlib
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from pabal._host import watchdog
from support.clients_world import eventually
from support.kafka import KafkaReference
from system.conformance.console.tools import pabals_tool
from system.ecosystem.programs import kafka_streams_command

pytestmark = pytest.mark.reference

GROUPS_TOOL = "org.apache.kafka.tools.streams.StreamsGroupCommand"
RESET_TOOL = "org.apache.kafka.tools.StreamsResetter"
PATIENCE = 120  # Seconds.
LINES = ["to be or not to be", "that is the question", "whether it is nobler in the mind"]
WORDS = Counter(" ".join(LINES).split())
CONFIG = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.streams.num.standby.replicas": 1,
    "group.streams.heartbeat.interval.ms": 200,
}


@contextlib.contextmanager
def word_count(*arguments: str) -> Iterator[Callable[[str], str]]:
    """Runs WordCount.java; the result sends it a command and returns the answer."""
    command = [*kafka_streams_command(), str(Path(__file__).with_name("WordCount.java"))]
    with subprocess.Popen(
        [*command, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as java:
        watchdog.watch_process(java.pid)

        def ask(line: str) -> str:
            assert java.stdin and java.stdout
            print(line, file=java.stdin, flush=True)
            answer = java.stdout.readline()
            assert answer, "the application has ended"
            return answer.strip()

        try:
            yield ask
        finally:
            java.kill()


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_words_are_counted_once_while_instances_come_and_go(
    kafka: KafkaReference, protocol: str, tmp_path: Path
) -> None:
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(pabal.Cluster(config=CONFIG))
        servers = cluster.bootstrap_servers
        admin = stack.enter_context(cluster.admin())
        admin.create_topic("lines", 2)
        admin.create_topic("counts")
        producer = stack.enter_context(cluster.producer())
        reader = stack.enter_context(
            cluster.consumer(
                "counts", auto_offset_reset="earliest", isolation_level="read_committed"
            )
        )
        ask = stack.enter_context(word_count(servers, protocol, str(tmp_path)))
        counts: dict[str, int] = {}

        def send_and_expect(times: int) -> None:
            def is_counted() -> bool:
                counts.update(
                    {one.key.decode(): int(one.value) for one in reader.poll(timeout=0.1)}
                )
                return sum(counts.values()) >= times * WORDS.total()

            for number, line in enumerate(LINES):
                producer.send("lines", line, partition=number % 2)
            eventually(is_counted, "the words were not counted", PATIENCE)
            assert counts == {word: times * count for word, count in WORDS.items()}

        ask("start 1")
        send_and_expect(1)
        ask("start 2")
        eventually(lambda: ask("tasks 1") == ask("tasks 2") == "2 1", "no balance", PATIENCE)
        send_and_expect(2)
        assert cluster.group(protocol).type == protocol

        def queries_reach_both_instances() -> bool:
            answers = {word: ask(f"count 1 {word}").partition(" ") for word in WORDS}
            owners = {owner for owner, _, _ in answers.values()}
            return owners == {"1", "2"} and all(
                answers[word][2] == str(counts[word]) for word in WORDS
            )

        eventually(queries_reach_both_instances, "queries failed", PATIENCE)
        if protocol == "streams":
            for view, shown in (("--topology", "(stores: [counts])"), ("--state", "Stable")):
                words = ["--bootstrap-server", servers, "--describe", "--group", protocol, view]
                done = kafka.tool(GROUPS_TOOL, *words)
                assert done.returncode == 0 and shown in done.stdout
                ours = pabals_tool(["kafka-streams-groups", *words], b"")
                assert ours == (0, done.stdout.encode())

        ask("stop 1")
        send_and_expect(3)
        ask("stop 2")
        eventually(lambda: cluster.group(protocol).state == "Empty", "members remain", PATIENCE)
        reset = ["--application-id", protocol, "--input-topics", "lines"]
        assert kafka.tool(RESET_TOOL, "--bootstrap-server", servers, *reset).returncode == 0
        assert set(admin.list_topics()) == {"lines", "counts"}
        # A new instance reads all lines again, and counts from zero.
        counts.clear()
        ask("start 3")
        send_and_expect(4)
