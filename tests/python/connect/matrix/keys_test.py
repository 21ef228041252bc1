"""Several writers fill one topic, and each reader has the rows of a dict, or says what to do."""

import csv
import itertools
import json
import re
import subprocess
import sys
import time
import warnings
from collections import Counter
from contextlib import nullcontext
from dataclasses import make_dataclass
from random import Random

import pytest

import pabal
from pabal.connect import CsvSource, JsonLinesSource
from pabal.errors import PabalError
from pabal.serializers import key_like
from pabal.streams import col, record
from python.connect.samples import QUICK_BROKERS
from python.connect.sinks import targets
from python.connect.waiting import wait_for
from support.seed import SEED, seeds

CODES = ["250", "250.0", "250.00", "345.1", "345.10", "7", "7.5", "0.5", "0.50", "12"]
KEYS = {
    "integer": [{"id": number} for number in range(-3, 20)],
    "code": [{"id": code} for code in CODES],
    "text": [{"id": name} for name in ("ann", "Ann", "NA", "007", "7", "é", "a,b", 'a"b', "true")],
    "pair": [{"id": number, "shop": shop} for number in range(8) for shop in ("a", "b")],
}
NAMES = (f"rows-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=QUICK_BROKERS) as started:
        yield started


@pytest.fixture(scope="module")
def worker(cluster):
    return cluster.worker()


def command(cluster, *words):
    line = [sys.executable, "-m", "pabal", *map(str, words), "-b", cluster.bootstrap_servers]
    return subprocess.run(line, capture_output=True, check=True, timeout=120).stdout


class Trial:
    """A topic, the writers that fill it, and the dict of what they have written."""

    def __init__(self, cluster, worker, folder, keys, partitions=3):
        self.cluster, self.worker, self.folder, self.keys = cluster, worker, folder, keys
        self.topic = cluster.create_topic(next(NAMES), partitions=partitions)
        self.names = list(keys[0])
        self.rows, self.writers = {}, []
        fields = [(name, type(value)) for name, value in keys[0].items()]
        self.row_class = make_dataclass("Row", [*fields, ("n", int)])
        self._numbers = itertools.count()

    def fill(self, writer, keys):
        rows = [key | {"n": next(self._numbers)} for key in keys]
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", ".*stays text")
            getattr(self, writer)(rows)
        self.writers.append(writer)
        for row in rows:
            self.rows[self.key_of(row)] = None if writer == "deletes" else row["n"]
        # Between partitions, only their timestamps order the records.
        ended = time.time()
        wait_for(lambda: time.time() > ended + 0.002)

    def key_of(self, row):
        return tuple(row[name] for name in self.names)

    def check(self, rows, reader):
        found = sorted((self.key_of(row), row["n"]) for row in rows)
        assert found == sorted(pair for pair in self.rows.items() if pair[1] is not None), reader

    def dicts(self, rows):
        self._write(rows)

    def bare_keys(self, rows):
        self.topic.write(rows, key=lambda row: str(row["id"]).encode())

    def csv_file(self, rows):
        self._write(self._csv(rows))

    def produce(self, rows):
        key = ",".join(self.names)
        command(
            self.cluster, "produce", self.topic.name, self._csv(rows), "-f", "csv", "--key", key
        )

    def csv_source(self, rows):
        self._import(CsvSource, self._csv(rows))

    def json_source(self, rows):
        path = self.folder / f"{next(NAMES)}.jsonl"
        path.write_text("".join(json.dumps(row) + "\n" for row in rows))
        self._import(JsonLinesSource, path)

    def _write(self, data):
        """After a refusal, it pastes the example that the error shows, as `_import` does."""
        try:
            self.topic.write(data, key=self.names)
        except ValueError as error:
            like = key_like(re.search(r"key_like\('(.*?)'\)", str(error))[1])
            self.topic.write(data, key=self.names, key_serializer=like)

    def _import(self, kind, path):
        try:
            self.run(kind(path, self.topic.name, key=self.names))
        except PabalError as error:
            like = re.search(r"key_like='(.*?)'", str(error))[1]
            self.run(kind(path, self.topic.name, key=self.names, key_like=like))

    def producer(self, rows, value_of=json.dumps):
        with self.cluster.producer() as producer:
            for row in rows:
                key = json.dumps({name: row[name] for name in self.names})
                producer.send(self.topic.name, value_of(row), key=key)

    def deletes(self, rows):
        self.producer(rows, lambda _: None)

    def _csv(self, rows):
        with (path := self.folder / f"{next(NAMES)}.csv").open("w", newline="") as file:
            csv.writer(file).writerows([rows[0], *(row.values() for row in rows)])
        return path

    def run(self, connector, **settings):
        self.worker.create(name := next(NAMES), connector, **settings)
        try:
            self.worker.wait_until_caught_up(timeout=120)
        finally:
            self.worker.delete(name)

    def program(self, name, *kind, **options):
        program = self.cluster.streams(f"{self.topic.name}-{name}", application_server="off")
        table = program.table(self.topic.name, *kind, **options)
        table.group_by(*self.names, "n").agg(count=col("n").len()).to(program.id + "-out")
        return program

    def results(self, program):
        program.run(until="end")
        rows = self.cluster.topic(program.id + "-out").read(latest=True).values
        assert {row["count"] for row in rows} <= {1}
        return rows

    def by_program(self, name, *kind):
        """Run a table, with each argument that its refusals name."""
        options = {}
        while True:
            try:
                return self.results(self.program(name, *kind, **options))
            except ValueError as error:
                if "pass key=" in str(error) and "key" not in options:
                    options["key"] = self.names
                elif "time=record.timestamp" in str(error) and "time" not in options:
                    options["time"] = record.timestamp
                else:
                    raise

    def by_sink(self, kind):
        """Copy the topic, and copy it again with each remedy that the sink names."""
        name, settings = self.topic.name, {"mode": "upsert"} if kind == "delta" else {}
        # A database appends the rows of `Topic.write`, unless its sink is given the key.
        is_bare = self.writers[0] in ("dicts", "csv_file", "produce")
        if kind != "delta" and is_bare and {"producer", "deletes"}.isdisjoint(self.writers):
            settings["key"] = self.names
        while True:
            (folder := self.folder / next(NAMES)).mkdir()
            target = targets.make(kind, folder, None)
            try:
                self.run(target.config | settings, topics=[name])
            except PabalError as error:
                if "set key=" in str(error) and "key" not in settings:
                    settings["key"] = self.names
                    continue
                if "switch back and forth" not in str(error) or name != self.topic.name:
                    raise
                self.cluster.create_topic(name := next(NAMES)).write(self.topic.read(latest=True))
                continue
            return target.read(name)


WRITERS = ["dicts", "csv_file", "produce", "csv_source", "json_source", "producer"]


def check_readers(trial, sinks):
    trial.check(trial.topic.read(latest=True).values, "latest")
    trial.check(trial.topic.to_polars(latest=True).to_dicts(), "polars")
    trial.check(trial.topic.to_pandas(latest=True).to_dict("records"), "pandas")
    trial.check(trial.by_program("plain"), "program without a class")
    trial.check(trial.by_program("typed", trial.row_class), "program with a class")
    for sink in sinks:
        trial.check(trial.by_sink(sink), sink)


@pytest.mark.parametrize("seed", seeds(1, of=12, first=SEED))
@pytest.mark.parametrize("kind", KEYS)
def test_each_reader_has_the_last_row_of_each_key(cluster, worker, tmp_path, kind, seed):
    random = Random(f"{kind} {seed}")
    trial = Trial(cluster, worker, tmp_path, KEYS[kind], partitions=random.choice([1, 3, 3]))
    for writer in random.sample(WRITERS, 3):
        # A file must show that its column is text: alone, 7 and 7.5 are numbers.
        is_text_file = kind in ("code", "text") and writer in ("csv_file", "produce", "csv_source")
        count = len(trial.keys) if is_text_file else random.randint(2, len(trial.keys))
        trial.fill(writer, random.sample(trial.keys, count))
    if random.random() < 0.5:
        trial.fill("deletes", random.sample(trial.keys, 3))
    check_readers(trial, ["sqlite", random.choice(["duckdb", "delta"])])


@pytest.mark.exhaustive
@pytest.mark.parametrize(("first", "second"), [*itertools.product(WRITERS, repeat=2)])
def test_each_writer_corrects_each_other(cluster, worker, tmp_path, first, second):
    trial = Trial(cluster, worker, tmp_path, KEYS["integer"])
    trial.fill(first, trial.keys)
    trial.fill(second, trial.keys[::2])
    check_readers(trial, ["sqlite", "duckdb", "delta"])


def test_a_sink_needs_no_remedy_for_a_corrected_file(cluster, worker, tmp_path):
    trial = Trial(cluster, worker, tmp_path, KEYS["integer"])
    trial.fill("csv_source", trial.keys)
    trial.fill("dicts", trial.keys[::2])
    target = targets.make("sqlite", tmp_path, None)
    trial.run(target.config, topics=[trial.topic.name])
    trial.check(target.read(trial.topic.name), "sqlite")


@pytest.mark.parametrize("writer", ["producer", "deletes"])
def test_a_sink_that_has_appended_rows_names_their_key(cluster, worker, tmp_path, writer):
    trial = Trial(cluster, worker, tmp_path, KEYS["integer"])
    trial.fill("dicts", trial.keys * 2)
    trial.fill(writer, trial.keys[:3])
    trial.check(trial.by_sink("sqlite"), "sqlite")


def test_a_stray_key_does_not_make_a_table_go_by_the_times_of_events(cluster, worker, tmp_path):
    trial = Trial(cluster, worker, tmp_path, KEYS["integer"])
    trial.fill("producer", [{"id": 9}])
    now = int(time.time() * 1000)
    rows = [{"id": 1, "n": 1, "at": now - 1000}, {"id": 1, "n": 2, "at": now - 5000}]
    trial.topic.write(rows, keys=[b"1", b"1"], time="at")
    with pytest.raises(ValueError, match=r"two spellings.*time=record\.timestamp"):
        trial.program("keyed", trial.row_class, key="id").run(until="end")


@pytest.mark.parametrize(
    "stray", ['{"shop":"a","id":1}', '{"id": 1,"shop":""}', '{"id":1.0,"shop":"a"}', '[1,"a"]']
)
def test_one_key_of_another_spelling_is_found_among_many(cluster, stray):
    topic, usual = cluster.create_topic(next(NAMES), partitions=1), ['{"id":1,"shop":"a"}'] * 20
    topic.write([{"n": 1}] * 41, keys=[*usual, stray, *usual])
    with pytest.raises(RuntimeError, match="two spellings"):
        cluster.streams(topic.name).table(topic.name, dict).head()
    assert len(cluster.streams(topic.name).table(topic.name, dict, key=bytes).head()) == 2


@pytest.mark.parametrize("key", ["id", ["id", "n"]])
def test_fractions_without_padding_stay_numbers_with_their_keys(cluster, tmp_path, key):
    (path := tmp_path / "floats.csv").write_text("id,n\n1,1\n2.5,2\n2.25,3\n")
    rows = [{"id": number, "n": n} for n, number in enumerate([1.0, 2.5, 2.25], 1)]
    of_file, of_dicts = (cluster.create_topic(next(NAMES), partitions=1) for _ in range(2))
    of_file.write(path, key=key)
    of_dicts.write(rows, key=key)
    assert (of_file.read().values, of_file.read().keys) == (rows, of_dicts.read().keys)


def test_two_keys_that_are_one_number_are_found_in_a_long_file(cluster, tmp_path):
    cells = [*(f"{number}.1" for number in range(20_000)), "345.10"]
    (path := tmp_path / "codes.csv").write_text("id\n" + "\n".join(cells))
    with pytest.warns(RuntimeWarning, match=r"stays text, because of '345\.10'"):
        (topic := cluster.create_topic(next(NAMES))).write(path, key="id")
    assert sorted(topic.read(latest=True).keys) == sorted(cells)


def test_one_spelling_is_not_refused(cluster):
    keys = [{"id": 1.0, "shop": "a"}, {"id": 2.5, "shop": "7"}, {"id": 30.0, "shop": None}]
    topic = cluster.create_topic(next(NAMES), partitions=2)
    topic.write(keys, key=["id", "shop"])
    program = cluster.streams(topic.name, application_server="off")
    program.table(topic.name, dict).to(f"{topic.name}-copy")
    program.run(until="end")
    assert cluster.topic(f"{topic.name}-copy").count(latest=True) == 3


@pytest.mark.parametrize(("key", "words"), [(None, "pass key="), ("id", "time=record.timestamp")])
def test_a_running_program_stops_at_a_second_spelling(cluster, worker, tmp_path, key, words):
    trial = Trial(cluster, worker, tmp_path, KEYS["integer"])
    trial.fill("producer", trial.keys)
    program = trial.program("running", trial.row_class, key=key)
    program.run(until="end")
    with pytest.raises(PabalError, match=words), program.start() as running:
        trial.fill("bare_keys", trial.keys[:1])
        running.wait_until_caught_up()
    mended = trial.program("running", trial.row_class, key="id", time=record.timestamp)
    trial.check(trial.results(mended), "program")


def test_a_stream_that_is_grouped_by_two_spellings_needs_its_key(cluster, worker, tmp_path):
    trial, out = Trial(cluster, worker, tmp_path, KEYS["integer"]), next(NAMES)
    for writer in ("producer", "bare_keys"):
        trial.fill(writer, trial.keys)

    def run(key):
        program = cluster.streams(trial.topic.name, application_server="off")
        rows = program.stream(trial.topic.name, trial.row_class, key=key)
        rows.map(lambda row: row, returns=trial.row_class).group_by(record.key).agg(
            count=col("n").len()
        ).to(out)
        program.run(until="end")

    with pytest.raises(ValueError, match="pass key="):
        run(None)
    run("id")
    assert {row["count"] for row in cluster.topic(out).read(latest=True).values} == {2}


SPELLINGS = {
    "bare": (["id"], lambda key: b"%d" % key["id"]),
    "quoted": (["id"], lambda key: b'"%d"' % key["id"]),
    "long": (["id"], lambda key: key["id"].to_bytes(8, "big")),
    "object": (["id"], lambda key: b'{"id":%d}' % key["id"]),
    "spaced": (["id", "shop"], lambda key: json.dumps(dict(reversed(key.items()))).encode()),
    "array": (["id", "shop"], lambda key: b'[%d,"%s"]' % (key["id"], key["shop"].encode())),
}


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_new_sources_and_programs_follow_the_keys(cluster, worker, tmp_path, spelling):
    names, spelled = SPELLINGS[spelling]
    numbers = Random(SEED).sample(range(10**6), 12)
    keys = [dict(zip(names, (number, f"s{number % 3}"), strict=False)) for number in numbers]
    trial = Trial(cluster, worker, tmp_path, keys)
    trial.topic.write([{}] * len(keys), keys=list(map(spelled, keys)))
    for writer in ("csv_source", "json_source"):
        trial.fill(writer, keys)
    (rows := cluster.create_topic(next(NAMES))).write(keys)
    program = cluster.streams(rows.name, application_server="off")
    program.stream(rows.name).group_by(*names).agg(n=col("id").len()).to(trial.topic.name)
    program.run(until="end")
    places = Counter((one.key, one.partition) for one in stored(cluster, trial.topic))
    assert (sorted(key for key, _ in places), {*places.values()}) == (
        sorted(map(spelled, keys)),
        {4},
    )


def stored(cluster, topic):
    with cluster.consumer() as consumer:
        consumer.assign([(topic.name, index) for index in range(topic.partitions)])
        consumer.seek_to_beginning()
        return list(consumer.read())


@pytest.mark.parametrize("partitioner", ["java", "confluent-kafka", "sarama"])
def test_a_source_keeps_the_hash_that_its_topic_had(cluster, worker, tmp_path, partitioner):
    topic, path = cluster.create_topic(next(NAMES), partitions=5), tmp_path / "ids.csv"
    topic.write([{"id": number} for number in range(60)], key="id", partitioner=partitioner)
    path.write_text("id\n" + "".join(f"{number}\n" for number in range(30)))
    worker.create(topic.name, CsvSource(path, topic.name, key=["id"]))
    worker.wait_until_caught_up(timeout=120)
    topic.write([{}] * 300, keys=[b"99"] * 300, partition=0)
    worker.restart(topic.name)
    path.write_text("id\n" + "".join(f"{number}\n" for number in range(60)))
    worker.wait_until_caught_up(timeout=120)
    worker.delete(topic.name)
    places = Counter((one.key, one.partition) for one in stored(cluster, topic) if one.key != b"99")
    assert list(places.values()) == [2] * 60


def test_a_source_whose_topic_has_two_spellings_needs_an_example(cluster, worker, tmp_path):
    topic, path = cluster.create_topic(next(NAMES), partitions=1), tmp_path / "ids.csv"
    topic.write([{}] * 4, keys=[b"1", b"2", b'{"id": 3}', b'{"id": 4}'])
    path.write_text("id\n3\n")
    worker.create(topic.name, CsvSource(path, topic.name, key=["id"]))
    with pytest.raises(PabalError, match=r"several spellings.*key_like="):
        worker.wait_until_caught_up(timeout=120)
    worker.delete(topic.name)
    source = CsvSource(path, topic.name, key=["id"], key_like='{"id": 1}', partitioner="sarama")
    worker.create(f"{topic.name}-again", source)
    worker.wait_until_caught_up(timeout=120)
    worker.delete(f"{topic.name}-again")
    assert topic.read().keys[4:] == ['{"id": 3}']


@pytest.mark.parametrize(("first", "kept"), [([], b'{"id":%d}'), ([b"0"], b"%d")])
def test_a_source_keeps_its_spelling(cluster, worker, tmp_path, first, kept):
    topic, path = cluster.create_topic(next(NAMES), partitions=1), tmp_path / "ids.csv"
    topic.write([{}] * len(first), keys=first)
    path.write_text("id,n\n1,1\n")
    worker.create(topic.name, CsvSource(path, topic.name, key=["id"]))
    worker.wait_until_caught_up(timeout=120)
    topic.write([{}] * 300, keys=[b'{"id": 9}'] * 300)
    worker.restart(topic.name)
    path.write_text("id,n\n1,1\n2,2\n")
    worker.wait_until_caught_up(timeout=120)
    worker.delete(topic.name)
    assert [one.key for one in stored(cluster, topic) if b'"n"' in one.value] == [
        kept % 1,
        kept % 2,
    ]


@pytest.mark.parametrize(("first", "kept"), [([], b"%d"), ([b'{"id":0}'], b'{"id":%d}')])
def test_a_program_keeps_its_spelling(cluster, first, kept):
    rows, topic = (cluster.create_topic(next(NAMES), partitions=1) for _ in range(2))
    topic.write([{}] * len(first), keys=first)
    for number in (1, 2):
        rows.write({"id": number})
        program = cluster.streams(rows.name, application_server="off")
        program.stream(rows.name).group_by("id").agg(n=col("id").len()).to(topic.name)
        program.run(until="end")
        topic.write([{}] * 300, keys=[b'{"id": 9}'] * 300)
    assert [one.key for one in stored(cluster, topic) if b'"n"' in one.value] == [
        kept % 1,
        kept % 2,
    ]


@pytest.mark.parametrize("later", [b'{"id":1}', b"1", b'{"id": 1}', b'{"customer":1}'])
def test_a_join_with_an_empty_topic_matches_or_stops(cluster, later):
    left, right = (cluster.create_topic(next(NAMES), partitions=1) for _ in range(2))
    left.write([{"a": 1}], keys=[b'{"id":1}'])
    program = cluster.streams(left.name, application_server="off")
    kinds = (make_dataclass("Row", [(name, int)]) for name in "ab")
    first, second = map(program.table, (left.name, right.name), kinds, strict=False)
    first.join(second).to(out := next(NAMES))
    matches = later == b'{"id":1}'
    outcome = nullcontext() if matches else pytest.raises(PabalError, match="with key=")
    with outcome, program.start() as running:
        right.write([{"b": 2}], keys=[later])
        running.wait_until_caught_up()
    assert cluster.topic(out).count(latest=True) == matches


@pytest.mark.parametrize(("later", "matches"), [(b"7.0", True), (b"7", False)])
def test_a_join_on_reals_with_an_empty_topic_matches_or_stops(cluster, later, matches):
    left, right = (cluster.create_topic(next(NAMES), partitions=1) for _ in range(2))
    program = cluster.streams(left.name, application_server="off")
    sizes = program.table(right.name, make_dataclass("Size", [("b", int)]))
    rows = program.stream(left.name, make_dataclass("Row", [("size", float)]))
    rows.join(sizes, left_on="size").to(out := next(NAMES))
    outcome = nullcontext() if matches else pytest.raises(PabalError, match="with key=")
    with outcome, program.start() as running:
        right.write([{"b": 2}], keys=[later])
        running.wait_until_caught_up()
        left.write({"size": 7.0})
        running.wait_until_caught_up()
    assert cluster.topic(out).count() == matches


def test_a_sink_stops_rather_than_write_an_overtaken_row(cluster, worker, tmp_path):
    topic, now = cluster.create_topic(next(NAMES), partitions=2), int(time.time() * 1000)
    for n, (partition, key) in enumerate([(0, b'{"id":1}'), (1, b"1"), (0, b'{"id":1}')]):
        row = {"id": 1, "n": n, "at": now + n - 10}
        topic.write([row], keys=[key], time="at", partition=partition)
    target = targets.make("sqlite", tmp_path, None)
    worker.create(topic.name, target.config | {"key": ["id"]}, topics=[topic.name])
    for _ in range(2):
        with pytest.raises(PabalError, match="switch back and forth between spellings"):
            worker.wait_until_caught_up(timeout=120)
        assert [row["n"] for row in target.read(topic.name)] == [2]
        worker.restart(topic.name)
    worker.delete(topic.name)


@pytest.mark.filterwarnings("ignore:.*stays text")
def test_each_file_that_pabal_writes_loads_as_its_rows_or_is_refused(cluster, worker, tmp_path):
    trial = Trial(cluster, worker, tmp_path, KEYS["code"], partitions=1)
    trial.fill("dicts", trial.keys)
    topic, files = trial.topic, {}
    for name, metadata in itertools.product(("csv", "parquet"), (False, True)):
        getattr(topic, f"to_{name}")(path := tmp_path / f"{metadata}.{name}", metadata=metadata)
        files[path] = "metadata=False" if metadata and name == "csv" else None
    for name, options, words in [("records", ["--json"], "--format json"), ("values", [], None)]:
        printed = command(cluster, "consume", topic.name, *options)
        (path := tmp_path / f"{name}.jsonl").write_bytes(printed)
        files[path] = words
    for kind, metadata in [*itertools.product(targets.TEXT, (False, True)), ("parquet", True)]:
        settings = {"metadata": metadata} if kind in targets.TEXT else {}
        folder = tmp_path / f"{kind}-{metadata}"
        trial.run({"class": kind, "path": str(folder), **settings}, topics=[topic.name])
        (path,) = (folder / topic.name).glob("[!.]*")
        files[path] = "a sink has saved" if metadata else None
    for path, words in files.items():
        copy = cluster.create_topic(next(NAMES))
        with pytest.raises(ValueError, match=words) if words else nullcontext():
            copy.write(path, key="id")
        if words == "--format json":
            command(cluster, "produce", copy.name, path, "--format", "json")
        elif words == "metadata=False":
            copy.write(path, key="key", value_serializer="json")
        elif words:
            copy.write(path, key="_key", value_serializer="json")
        assert sorted(copy.read(latest=True).keys) == sorted(CODES), path
