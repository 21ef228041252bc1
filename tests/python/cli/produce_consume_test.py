"""`pabal produce`, `pabal consume`, and Kafka's console producer and consumer."""

from __future__ import annotations

import io
import json
import os
import pty
import re
import subprocess
import sys
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout
from itertools import islice, product
from pathlib import Path

import pytest

import pabal
from pabal._cli.cli import main
from pabal._cli.kafka.tool import is_true, settings_of
from pabal._client.client_config import PRODUCER
from pabal._protocol.records import json_of_record

Run = Callable[..., str]


@pytest.fixture
def run(
    pabal_cluster: pabal.Cluster,
    monkeypatch: pytest.MonkeyPatch,
    capsysbinary: pytest.CaptureFixture[bytes],
) -> Run:
    """Runs a command line with an input; returns its output, or its error message if it fails."""
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", pabal_cluster.bootstrap_servers)

    def run(line: str, given: bytes = b"", status: int = 0) -> str:
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(given)))
        assert main(line.split()) == status, capsysbinary.readouterr()
        printed = capsysbinary.readouterr()
        return (printed.err if status else printed.out).decode(errors="surrogateescape")

    return run


def test_lines_are_records(run: Run, pabal_topic: pabal.Topic, tmp_path: Path) -> None:
    name = pabal_topic.name
    assert run(f"produce {name}", b"tea\ncoffee\n") == "2 records\n"
    (tmp_path / "more").write_bytes(b"ann:milk\r\nbob:a:b")
    assert json.loads(run(f"produce {name} {tmp_path}/more -K : --json"))["records"] == 2
    assert run(f"consume {name}").splitlines() == ["tea", "coffee", "milk", "a:b"]
    assert run(f"consume {name} --since 3").splitlines() == ["a:b"]
    assert run(f"consume {name} --since -2 -n 1").splitlines() == ["milk"]
    assert run(f"consume {name} --since latest") == ""
    shown = run(f"consume {name} --since 2 --format {{offset}}\\t{{key}}={{value}}")
    assert shown.splitlines() == ["2\tann=milk", "3\tbob=a:b"]
    assert run(f"consume {name} --since 2001-01-01T00:00:00Z -n 1") == "tea\n"


def test_arguments_may_follow_options(run: Run, pabal_topic: pabal.Topic, tmp_path: Path) -> None:
    (tmp_path / "orders").write_bytes(b"ann:tea")
    assert run(f"produce {pabal_topic.name} -K : {tmp_path}/orders") == "1 record\n"
    planned = run(f"group reset kitchen --to latest --dry-run {pabal_topic.name}")
    assert planned.split()[-3:] == [pabal_topic.name, "0", "1"]


def test_consumed_json_can_be_produced(
    run: Run, pabal_topic_factory: Callable[..., pabal.Topic]
) -> None:
    source, target = pabal_topic_factory(partitions=2), pabal_topic_factory(partitions=2)
    records = [
        {"value": "tea", "key": "ann", "partition": 1, "timestamp": 5, "headers": {"from": "till"}},
        {"value": {"base64": "/w=="}, "partition": 0, "timestamp": 6},
        {"value": None, "key": "ann", "partition": 0, "timestamp": 7},
    ]
    text = "\n".join(map(json.dumps, records)).encode()
    assert run(f"produce {source.name} --format json", text) == "3 records\n"
    printed = run(f"consume {source.name} --json")
    parsed = [json.loads(line) for line in printed.splitlines()]
    first = next(record for record in parsed if record["partition"] == 1)
    assert first["headers"] == [["from", "till"]]
    assert (first["key"], first["value"], first["timestamp"]) == ("ann", "tea", 5)
    run(f"produce {target.name} --format json", printed.encode())
    again = run(f"consume {target.name} --json").replace(target.name, source.name)
    assert sorted(again.splitlines()) == sorted(printed.splitlines())
    assert len(run(f"consume {source.name} --partition 0").splitlines()) == 2


def test_json_keeps_the_digits_of_its_numbers(run: Run, pabal_topic: pabal.Topic) -> None:
    value = '{"a, b": [12345678901234567.89, 9.50, 1E400], "\\u00e9\\"": "00501"}'
    run(f"produce {pabal_topic.name} --format json", f'{{"value": {value}}}'.encode())
    assert run(f"consume {pabal_topic.name}") == f"{value}\n"


def test_a_group_continues_at_its_committed_offsets(
    run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    name = pabal_topic.name
    run(f"produce {name}", b"one\ntwo\n")
    assert run(f"consume {name} --group g-{name}").splitlines() == ["one", "two"]
    run(f"produce {name}", b"three\n")
    assert run(f"consume {name} --group g-{name}").splitlines() == ["three"]
    assert pabal_cluster.group(f"g-{name}").lag == 0


def test_follow_stops_at_the_count(run: Run, pabal_topic: pabal.Topic) -> None:
    run(f"produce {pabal_topic.name}", b"1\n2\n3\n")
    assert run(f"consume {pabal_topic.name} --follow -n 2") == "1\n2\n"


def test_errors_are_one_line(run: Run, pabal_topic: pabal.Topic) -> None:
    name = pabal_topic.name
    assert "did you mean" in run(f"consume {name[:-1]}", status=1)
    assert "line 2: no key separator ':'" in run(f"produce {name} -K :", b"a:b\nc\n", status=1)
    assert "line 1: no field" in run(f"produce {name} --format json", b"[]\n", status=1)
    for wrong in ("{nonsense}", "{value.x}", "{0}", "{", "lines", "%v"):
        assert "{value}" in run(f"consume {name} --format {wrong}", status=1)
    run(f"produce {name}", b"tea\n")
    assert run(f"consume {name} --format json") == run(f"consume {name} --json")
    assert run(f"consume {name} --since -1 --format \\x→\\t{{value}}") == "\\x→\ttea\n"
    assert "invalid position" in run(f"consume {name} --since soon", status=1)
    assert "has no partition 7" in run(f"consume {name} --partition 7", status=1)
    assert "did you mean linger_ms?" in run(f"produce {name} -X lingerms=5", status=1)
    assert "NAME=VALUE" in run(f"consume {name} -X linger", status=1)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        (b'{"id": 1, "cups": 2}', 'no field "value"'),
        (b'{"topic": "old", "offset": 7, "key": "ann", "payload": "tea"}', 'no field "value"'),
        (b'{"value": "tea", "Key": "ann"}', 'unknown field "Key"; did you mean key?'),
        (b'{"value": "tea", "header": {}}', 'unknown field "header"; did you mean headers?'),
        (b'{"value": "tea", "value": null}', 'the field "value" is given twice'),
        (b'{"value": "tea", "headers": ["id", "17"]}', '"headers" must be'),
        (b'{"value": "tea", "headers": [[1, "a"]]}', '"headers" must be'),
        (b'{"value": "tea", "timestamp": 1700000000.5}', '"timestamp" must be a whole number'),
        (b'{"value": "tea", "timestamp": 99999999999999999999}', "timestamp"),
        (b'{"value": "tea", "partition": false}', '"partition" must be a whole number'),
        (b'{"value": {"base64": 7}}', "invalid base64"),
        (b'{"value": "K\xe4se"}', "byte 13 is not UTF-8"),
        (b'{"value": [NaN]}', "JSON has no NaN"),
        (b'{"value":', "invalid JSON at column 10"),
    ],
)
def test_json_that_is_not_understood_is_refused(
    run: Run, pabal_topic: pabal.Topic, line: bytes, reason: str
) -> None:
    given = b'{"value": "first"}\n\n%s\n{"value": "last"}' % line
    refusal = run(f"produce {pabal_topic.name} --format json", given, status=1)
    assert refusal.startswith("pabal: line 3: ")
    assert reason in refusal
    assert run(f"consume {pabal_topic.name}") == "first\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_input_may_have_a_byte_order_mark(
    run: Run, pabal_topic: pabal.Topic, encoding: str
) -> None:
    data = "\ufeffann:Käse\r\nbob:上\r\n".encode(encoding)
    run(f"produce {pabal_topic.name} -K :", data)
    assert run(f"consume {pabal_topic.name} --format {{key}}={{value}}") == "ann=Käse\nbob=上\n"


def test_lines_may_end_in_a_carriage_return(run: Run, pabal_topic: pabal.Topic) -> None:
    run(f"produce {pabal_topic.name} --encoding cp1252", b"K\xe4se\rtea\r")
    assert run(f"consume {pabal_topic.name}") == "Käse\ntea\n"


def test_a_bad_row_of_csv_stops_all(run: Run, pabal_topic: pabal.Topic) -> None:
    line = f"produce {pabal_topic.name} -f csv --type sum=int32"
    assert "line 3: 'many' is not of the type" in run(line, b"id,sum\n1,$2\n2,many", status=1)
    run(line, b"id,sum\n1,$2")
    assert run(f"consume {pabal_topic.name}") == '{"id":1,"sum":2}\n'


def test_rows_of_csv_become_objects(run: Run, pabal_topic: pabal.Topic) -> None:
    line = f"produce {pabal_topic.name} -f csv --decimal , --totals skip"
    run(line, b"zip;sum\r00501;1,50\rSum;2")
    assert run(f"consume {pabal_topic.name}") == '{"zip":"00501","sum":1.50}\n'


def test_a_dump_is_not_sent_as_values(run: Run, pabal_topic: pabal.Topic) -> None:
    pabal_topic.write({"cups": 2}, keys=["ann"])
    dump = run(f"consume {pabal_topic.name} --json").encode()
    assert "--format json" in run(f"produce {pabal_topic.name}", dump, status=1)
    assert run(f"produce {pabal_topic.name} --value-serializer json", dump) == "1 record\n"


@pytest.mark.parametrize(
    "document", [b'{\n "id": 1\n}', b'\n[{\n "id": 1\n}]', b'{"a": 1,\n"b": 2}']
)
def test_an_indented_document_is_not_sent_in_pieces(run, pabal_topic, document):
    assert "--format lines" in run(f"produce {pabal_topic.name}", document, status=1)
    assert len(pabal_topic) == 0
    run(f"produce {pabal_topic.name} --format lines", document)
    assert len(pabal_topic) == len(document.splitlines())


@pytest.mark.parametrize("line", [b"[INFO] got {", b'{"id": 1', b"[1, 2]"])
def test_other_lines_with_brackets_are_sent(run, pabal_topic, line):
    assert run(f"produce {pabal_topic.name}", line) == "1 record\n"


def test_a_filter_fails_the_command_unless_it_may_skip(run, pabal_topic):
    pabal_topic.write([{"n": 2}, {"n": "many"}, {"m": 3}], partition=0)
    line = f"consume {pabal_topic.name} --where"
    assert "cannot judge offset 1" in run(f"{line} n>1", status=1)
    assert run(f"{line} n>1 --on-error skip") == '{"n":2}\n'
    assert "has the field 'k'" in run(f"{line} k>1 --on-error skip", status=1)
    assert "has the field 'k'" in run(f"{line} k!=1 --follow", status=1)
    assert run(f"{line} value.k>1") == ""


def test_a_key_of_csv_keeps_its_bytes(run: Run, pabal_topic: pabal.Topic) -> None:
    run(f"produce {pabal_topic.name} -f csv --key bore", b"bore,share\n.22,.5\n")
    assert [(row.key, row.value) for row in pabal_topic] == [(".22", {"bore": ".22", "share": 0.5})]


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "utf-8"])
def test_bytes_are_printed_unchanged(run: Run, pabal_topic: pabal.Topic, encoding: str) -> None:
    run(f"produce {pabal_topic.name} -K ;", b"\xff\xfe;K\xe4se \xe2\x82\xac\n")
    output = io.BytesIO()
    with redirect_stdout(io.TextIOWrapper(output, encoding)):
        run(f"consume {pabal_topic.name}")
        run(f"consume {pabal_topic.name} --format {{key}}")
        assert output.getvalue() == b"K\xe4se \xe2\x82\xac\n\xff\xfe\n"


@pytest.mark.parametrize("size", [1_500_000, 5_000], ids=["by the producer", "by the broker"])
def test_a_refused_line_is_named(
    run: Run, pabal_topic_factory: Callable[..., pabal.Topic], size: int
) -> None:
    name = pabal_topic_factory(config={"max.message.bytes": 1000}).name
    given = b"first\nsecond\n%s\n" % (b"x" * size)
    refusal = run(f"produce {name}", given, status=1)
    assert refusal.startswith("pabal: line 3: ")
    assert refusal.endswith("; stopped after line 3 with 2 records delivered\n")
    with redirect_stderr(io.StringIO()) as errors:
        run(f"kafka-console-producer --topic {name}", given + b"fourth\n")
    assert errors.getvalue().startswith("ERROR: line 3 was not sent: ")
    assert run(f"consume {name} --since 2") == "first\nsecond\nfourth\n"


@pytest.mark.parametrize("option", ["", "-X max.request.size=2000"], ids=["broker", "producer"])
def test_a_refused_row_of_csv_is_named_by_its_line(run, pabal_topic_factory, option):
    name = pabal_topic_factory(config={"max.message.bytes": 1000}).name
    given = b'n,text\n1,"two\nlines"\n\n2,%s\n' % (b"x" * 5000)
    refusal = run(f"produce {name} -f csv {option}", given, status=1)
    assert refusal.startswith("pabal: line 5: ")
    assert refusal.endswith("; stopped after line 5 with 1 record delivered\n")


def test_a_line_in_another_encoding_stops_the_input(run, pabal_topic):
    refusal = run(f"produce {pabal_topic.name} --encoding cp949", b"a\nb\n\xff\xff\nc\n", status=1)
    assert refusal.startswith("pabal: line 3: line 3 is not CP949")
    assert pabal_topic.read().values == ["a", "b"]


def test_lines_are_those_of_json_dumps_and_str_format(run, pabal_cluster, pabal_topic):
    name, parts = pabal_topic.name, [None, b"", b"\xff%", '"녹차"\t\x7f😀'.encode()]
    with pabal_cluster.producer() as producer:
        for key, value in product(parts, parts):
            producer.send(name, value, key=key, headers=[("é", key)] if value else [])
    with pabal_cluster.consumer(name, auto_offset_reset="earliest") as consumer:
        records = list(islice(consumer, 16))
    dumped = "".join(f"{json.dumps(json_of_record(record))}\n" for record in records)
    assert run(f"consume {name} --json") == dumped
    template = "{{%d}}{topic}{offset}{timestamp:,}{key}{value}{key!r}{value:>{offset}}{headers}"
    wanted = ""
    for record in records:
        texts = {"key": record.key or b"", "value": record.value or b""}
        texts = {part: data.decode(errors="surrogateescape") for part, data in texts.items()}
        wanted += template.format(**json_of_record(record) | texts) + "\n"
    assert run(f"consume {name} --format {template}") == wanted


def test_the_addresses_may_be_a_setting(
    run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    setting = f"-X bootstrap.servers={pabal_cluster.bootstrap_servers}"
    run(f"produce {pabal_topic.name} {setting}", b"tea")
    assert run(f"consume {pabal_topic.name} {setting}") == "tea\n"


def test_an_unknown_topic_is_an_error_before_input_is_read(
    pabal_cluster_factory: Callable[..., pabal.Cluster],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    cluster = pabal_cluster_factory(config={"auto.create.topics.enable": False})
    cluster.create_topic("orders")
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", cluster.bootstrap_servers)
    for line in ("produce order", "perf produce order --count 5", "perf consume order"):
        assert main(line.split()) == 1
        printed = capsys.readouterr()
        assert printed.err == "pabal: there is no topic order; did you mean orders?\n"


def test_producing_creates_the_topic(run: Run, pabal_cluster: pabal.Cluster) -> None:
    assert run("produce new", b"tea\n") == "1 record\n"
    assert run("consume new") == "tea\n"
    pabal_cluster.delete_topic("new")


def test_the_reader_of_the_output_may_end_first(pabal_cluster: pabal.Cluster, run: Run) -> None:
    pabal_cluster.create_topic("many")
    run("produce many", b"".join(b"%d\n" % number for number in range(50_000)))
    log = next(pabal_cluster.data_dir.glob("*/many-0/*.log"))
    for command, first in (
        ("consume many", "0\n"),
        (f"dump {log}", f"{log}\n"),
        (f"kafka-dump-log --deep-iteration --files {log}", f"Dumping {log}\n"),
    ):
        done = subprocess.run(
            ["sh", "-c", f"{sys.executable} -m pabal {command} | head -n 1"],
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
        )
        assert (done.stdout, done.stderr) == (first, "")
    pabal_cluster.delete_topic("many")


def test_kafkas_consoles(run: Run, pabal_topic: pabal.Topic) -> None:
    name = pabal_topic.name
    keyed = "--property parse.key=true --property key.separator=:"
    assert run(f"kafka-console-producer --topic {name} {keyed}", b"ann:tea\nbob:milk\n") == ""
    consume = f"kafka-console-consumer --topic {name} --from-beginning --max-messages 2"
    assert run(consume).splitlines() == ["tea", "milk"]
    shown = "--property print.key=true --property print.offset=true --property print.partition=true"
    assert run(f"{consume} {shown}").splitlines() == [
        "Partition:0\tOffset:0\tann\ttea",
        "Partition:0\tOffset:1\tbob\tmilk",
    ]
    one = f"kafka-console-consumer.sh --topic {name} --partition 0 --offset 1 --max-messages 1"
    assert run(one) == "milk\n"
    headers = "--property parse.headers=true"
    run(f"kafka-console-producer --topic {name} {headers}", b"a:1,b:2\tcake\n")
    last = f"kafka-console-consumer --topic {name} --partition 0 --offset 2 --max-messages 1"
    assert run(f"{last} --property print.headers=true") == "a:1,b:2\tcake\n"
    assert "No key separator" in run(
        f"kafka-console-producer --topic {name} {keyed}", b"cake\n", status=1
    )
    assert "partition is required" in run(
        f"kafka-console-consumer --topic {name} --offset 1", status=1
    )


def test_kafkas_console_prints_numbers(run: Run, pabal_cluster: pabal.Cluster) -> None:
    topic = pabal_cluster.create_topic("counts")
    with pabal_cluster.producer() as producer:
        producer.send("counts", key=b"tea", value=(7).to_bytes(8, "big")).result()
        producer.send("counts", key=b"milk", value=b"no number").result()
    serialization = "org.apache.kafka.common.serialization"
    consume = (
        "kafka-console-consumer --topic counts --from-beginning --max-messages 2 "
        "--formatter org.apache.kafka.tools.consumer.DefaultMessageFormatter "
        f"--formatter-property print.key=true --value-deserializer {serialization}.LongDeserializer"
    )
    assert "LongDeserializer" in run(consume, status=1)
    assert run(f"{consume} --skip-message-on-error") == "tea\t7\n"
    assert "is not supported" in run(consume.replace("Long", "Nonsense"), status=1)
    assert "is not supported" in run(consume.replace("Default", "Nonsense"), status=1)
    topic.delete()


def test_kafkas_consoles_read_the_properties_files_of_kafka(
    run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, tmp_path: Path
) -> None:
    # The port of the file is closed: the option has to win.
    common = "# Of both clients\nbootstrap.servers=127.0.0.1:1\nconnections.max.idle.ms=540000\n"
    (tmp_path / "producer").write_text(
        f"{common}linger.ms = 1 \nkey.serializer=Java's\ngroup.id=7\nclient.id=8\n"
    )
    (tmp_path / "consumer").write_text(
        f"{common}group.id=7\nclient.id=8\nauto.offset.reset=earliest\nenable.auto.commit=TRUE\n"
        "partition.assignment.strategy=org.apache.kafka.clients.consumer.RangeAssignor,\\\n"
        "    org.apache.kafka.clients.consumer.CooperativeStickyAssignor\n"
    )
    (tmp_path / "reader").write_text("parse.key=true\nkey.separator=:\n")
    (tmp_path / "formatter").write_text("print.key=true\nkey.separator=\\t=\n")
    to = f"--topic {pabal_topic.name} --bootstrap-server {pabal_cluster.bootstrap_servers}"
    files = f"--producer.config {tmp_path}/producer --reader-config {tmp_path}/reader"
    run(f"kafka-console-producer {to} {files} --batch-size 10", b"ann:tea\n")
    files = f"--consumer.config {tmp_path}/consumer --formatter-config {tmp_path}/formatter"
    assert run(f"kafka-console-consumer {to} {files} --max-messages 1") == "ann\t=tea\n"
    assert pabal_cluster.group("7").lag == 0


def test_a_misspelt_setting_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    settings = settings_of(PRODUCER, None, ["linger.m=5", "reconnect.backoff.ms=5", "acks=1"])
    assert settings == {"acks": 1}
    warning = "WARNING: unknown setting linger.m is ignored; did you mean linger.ms?\n"
    assert capsys.readouterr() == ("", warning)


def test_a_misspelt_flag_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    assert not is_true({"parse.key": "yes"}, "parse.key")
    assert "parse.key=yes counts as false" in capsys.readouterr().err


def test_progress_is_shown_on_a_terminal(
    run: Run, pabal_topic: pabal.Topic, tmp_path: Path
) -> None:
    many = b"".join(b"%d\n" % number for number in range(3000))
    file, written = tmp_path / "many", tmp_path / "written"
    file.write_bytes(many)
    # Every update is due at once.
    script = (
        "import sys, pabal._cli.cli; from pabal._base import display;"
        "display._PROGRESS_DELAY = display._PROGRESS_INTERVAL = 0;"
        "sys.exit(pabal._cli.cli.main(sys.argv[1:]))"
    )

    def at_a_terminal(*words: str, out: Path | None) -> str:
        screen, terminal = pty.openpty()
        try:
            with (out or Path(os.devnull)).open("wb") as file:
                done = subprocess.run(
                    [sys.executable, "-c", script, *words],
                    stdin=subprocess.DEVNULL,
                    stdout=file if out else terminal,
                    stderr=terminal,
                    check=False,
                    timeout=60,
                )
            assert done.returncode == 0
            return os.read(screen, 1 << 20).decode()
        finally:
            os.close(screen)
            os.close(terminal)

    sent = at_a_terminal("produce", pabal_topic.name, str(file), out=None)
    assert re.search(r"\r\d+ records sent", sent)  # Lines are sent in batches.
    assert sent.endswith("\r3000 records\r\n")
    read = at_a_terminal("consume", pabal_topic.name, out=written)
    assert "\r3000 records read" in read
    assert written.read_bytes() == many


@pytest.mark.parametrize(
    "command",
    [
        "kafka-console-producer --bootstrap-server {servers} --topic {name} --producer-property",
        "produce {name} -X",
    ],
)
def test_the_class_of_a_partitioner(run: Run, pabal_cluster: pabal.Cluster, command: str) -> None:
    topic = pabal_cluster.create_topic("dealt", partitions=3, replace=True)
    line = command.format(servers=pabal_cluster.bootstrap_servers, name=topic.name)
    java_class = "org.apache.kafka.clients.producer.RoundRobinPartitioner"
    run(f"{line} partitioner.class={java_class}", b"tea\n" * 30)
    assert topic.offsets() == ((0, 10),) * 3


def test_settings_without_an_effect_are_reported(
    pabal_cluster: pabal.Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    assert settings_of(PRODUCER, None, ["partitioner.class=com.shop.ByRegion"]) == {}
    assert "com.shop.ByRegion is ignored" in capsys.readouterr().err
    twice = "topic create twice -c cleanup.policy=compact -c cleanup.policy=delete -b"
    assert main([*twice.split(), pabal_cluster.bootstrap_servers]) == 0
    assert "cleanup.policy is given twice" in capsys.readouterr().err


@pytest.mark.parametrize(
    "command", ["kafka-console-consumer --from-beginning --topic", "consume -f"]
)
def test_a_consumer_commits_and_leaves_on_sigterm(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, command: str
) -> None:
    name, servers = pabal_topic.name, pabal_cluster.bootstrap_servers
    pabal_topic.write(["tea"] * 3, partition=0)
    words = f"-m pabal {command} {name} --group {name} --bootstrap-server {servers}".split()
    with subprocess.Popen([sys.executable, *words], stdout=subprocess.PIPE) as tool:
        assert tool.stdout.read(12) == b"tea\n" * 3
        tool.terminate()
    group = pabal_cluster.group(name)
    assert group.members == ()
    assert group.lag <= 1  # The signal may interrupt the last write, which then does not count.


def test_a_group_stops_at_a_record_that_cannot_be_printed(
    run: Run, pabal_topic: pabal.Topic
) -> None:
    name = pabal_topic.name
    assert "line 1" in run(f"produce {name} --value-serializer long", b"tea", status=1)
    run(f"produce {name}", b"1\ntea\n2\n")
    line = f"consume {name} -g {name}"
    assert "at offset 1" in run(f"{line} --value-deserializer json --json", status=1)
    assert run(line) == "tea\n2\n"


def test_a_group_polls_little_because_the_reader_may_be_slow(run, pabal_topic, monkeypatch):
    """The group expels a member that takes too long to print one poll."""
    name, sizes, poll = pabal_topic.name, [], pabal.Consumer.poll

    def noted(consumer, **options):
        sizes.append(len(records := poll(consumer, **options)))
        return records

    monkeypatch.setattr(pabal.Consumer, "poll", noted)
    pabal_topic.write(["tea"] * 2000, partition=0)
    assert run(f"consume {name} -g {name}") == "tea\n" * 2000
    assert max(sizes) <= 500


def test_ctrl_c_before_printing_commits_nothing(run, pabal_topic, monkeypatch):
    def interrupted(records, *_):
        if records:
            raise KeyboardInterrupt
        return []

    name = pabal_topic.name
    pabal_topic.write(["tea"] * 3, partition=0)
    with monkeypatch.context() as patch:
        patch.setattr("pabal._core.record_lines", interrupted)
        run(f"consume {name} -g {name}", status=130)
    assert run(f"consume {name} -g {name}") == "tea\n" * 3


def test_the_reason_for_a_line_does_not_count_its_batch(run, pabal_topic):
    refusal = run(f"produce {pabal_topic.name}", b"x" * 2_000_000 + b"\ntea\n", status=1)
    assert f"pabal: line 1: {pabal_topic.name}-" in refusal
