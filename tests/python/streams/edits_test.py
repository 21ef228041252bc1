"""An edited program gives the edited query's result, or refuses to start."""

import json
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from uuid import uuid4

import pytest

import pabal
from pabal.streams import IncompatibleProgramError, StreamsError, col, tumbling
from pabal.streams._live import edits, recomputing
from python.streams.live import BROKERS, PATIENCE


@dataclass
class Sale:
    shop: str
    paid: bool
    cents: int


class Report:
    """Three sales, and versions of a program that reads them."""

    def __init__(self, cluster):
        self.cluster, self.id = cluster, uuid4().hex
        self.sales = cluster.create_topic(f"{self.id}.sales", partitions=2, compact=True)
        self.out = f"{self.id}.out"
        sales = [Sale("a", True, 10), Sale("a", False, 500), Sale("b", False, 7)]
        self.sales.write([vars(one) for one in sales], keys=["1", "2", "3"])

    def version(self, edit=lambda sales: sales, name=None):
        program = self.cluster.streams(name or self.id)
        sales = edit(program.table(self.sales.name, Sale))
        sales.group_by("shop").agg(col("cents").sum()).to(self.out)
        return program

    def sums(self):
        rows = self.cluster.topic(self.out).read(latest=True).values
        return {row["shop"]: row["cents"] for row in rows if row}


def paid(sales):
    return sales.filter(col("paid"))


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        yield started


@pytest.fixture
def report(cluster):
    return Report(cluster)


def test_a_new_filter_applies_to_all_rows_and_only_once(report, caplog):
    with report.version().start() as first:
        first.wait_until_caught_up(PATIENCE)
        assert {one.kind for one in report.version(paid).changes()} == {"recomputed"}
        with report.version(paid).start() as second:
            assert first.state == "stopped"
            assert {one.kind for one in second.changes} == {"recomputed"}
            assert report.sums() == {"a": 10}
    written = len(report.cluster.topic(report.out))
    with report.version(paid).start() as third:
        assert {one.kind for one in third.changes} == {"kept"}
        third.wait_until_caught_up(PATIENCE)
    assert len(report.cluster.topic(report.out)) == written
    assert not caplog.records


@pytest.mark.parametrize("keeps_a_branch", [False, True])
def test_the_saved_state_is_replaced_if_all_of_it_is_outdated(report, keeps_a_branch):
    def run(program):
        if keeps_a_branch:
            program.table(other.name, Sale).table("kept")
        with program.start() as running:
            running.wait_until_caught_up(PATIENCE)
        return (running.state_dir / "store" / "IDENTITY").read_text()

    other = report.cluster.create_topic(f"{report.id}.other", compact=True)
    first, edited, again = map(run, [report.version(), report.version(paid), report.version(paid)])
    assert (first == edited, edited == again) == (keeps_a_branch, True)
    assert report.sums() == {"a": 10}


def test_another_source_replaces_the_rows_of_an_output(report):
    report.version().run(until="end")
    report.sales = report.cluster.create_topic(f"{report.id}.newer", partitions=2, compact=True)
    report.sales.write([vars(Sale("c", True, 1))], keys=["1"])
    report.version().run(until="end")
    assert report.sums() == {"c": 1}


def test_an_edited_function_is_noticed(report):
    for least, sums in [(0, {"a": 510, "b": 7}), (100, {"a": 500})]:

        def edit(sales, least=least):
            return sales.filter(lambda sale: sale.cents > least)

        report.version(edit).run(until="end")
        assert report.sums() == sums


def test_a_function_without_source_counts_as_unchanged_and_the_start_says_so(report, caplog):
    functions = [lambda sale: sale.cents > 0, eval("lambda sale: sale.cents > 100")]
    for function in functions:
        assert "cannot find the source of <lambda>" not in caplog.text
        report.version(lambda sales, function=function: sales.filter(function)).run(until="end")
        assert report.sums() == {"a": 510, "b": 7}
    assert "cannot find the source of <lambda>" in caplog.text


def test_reports_that_differ_only_in_their_functions_keep_their_own_state(report):
    def run(*functions):
        program = report.cluster.streams(report.id)
        sales = program.table(report.sales.name, Sale)
        for out, function in functions:
            sales.filter(function).group_by("shop").agg(col("cents").sum()).to(report.out + out)
        kinds = {one.kind for one in program.changes()}
        program.run(until="end")
        return kinds

    functions = ("", lambda sale: sale.paid), (".open", lambda sale: not sale.paid)
    run(*functions)
    assert run(*reversed(functions)) == {"kept"}
    assert report.sums() == {"a": 10}


def test_the_run_after_a_reset_deletes_the_groups_that_are_gone(report):
    report.version().run(until="end")
    report.version(paid).reset()
    report.version(paid).run(until="end")
    assert report.sums() == {"a": 10}


@pytest.mark.parametrize("step", ["delete_topics", "stale_rows", "write_deletions"])
def test_a_start_that_is_interrupted_is_finished_by_the_next(report, monkeypatch, step):
    def interrupt(*_):
        raise KeyboardInterrupt

    report.version().run(until="end")
    with monkeypatch.context() as patch:
        patch.setattr(recomputing, step, interrupt)
        with pytest.raises(KeyboardInterrupt):
            report.version(paid).start()
    report.version(paid).run(until="end")
    assert report.sums() == {"a": 10}


def test_an_edit_that_is_undone_after_an_interruption_is_computed_again(report, monkeypatch):
    report.version().run(until="end")
    with monkeypatch.context() as patch:
        patch.setattr(recomputing, "delete_topics", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            report.version(paid).start()
    report.version().run(until="end")
    assert report.sums() == {"a": 510, "b": 7}


def test_instances_that_start_together_compute_once(report, tmp_path):
    report.version().run(until="end")
    with ThreadPoolExecutor() as pool:
        starts = [pool.submit(report.version(paid).start, state_dir=tmp_path / n) for n in "ab"]
        with starts[0].result() as one, starts[1].result() as other:
            assert {one.changes[0].kind, other.changes[0].kind} == {"recomputed", "kept"}
            assert report.sums() == {"a": 10}


def test_an_edit_is_refused_beside_other_instances(report, tmp_path):
    with report.version().start(state_dir=tmp_path) as old:
        old.wait_until_caught_up(PATIENCE)
        with pytest.raises(IncompatibleProgramError, match="beside 1 other instance"):
            report.version(paid).start()
        report.version(paid).start(keep_results=True).stop()
    report.version(paid).run(until="end")
    assert report.sums() == {"a": 10}


def test_a_killed_instance_does_not_put_it_off(report, tmp_path):
    script = f"""if True:
        import os, pabal, typing
        sale = typing.TypedDict("Sale", {{"shop": str, "cents": int}})
        program = pabal.Streams({report.id!r}, session_timeout_ms=600_000)
        sales = program.table({report.sales.name!r}, sale)
        sales.group_by("shop").agg(pabal.streams.col("cents").sum()).to({report.out!r})
        running = program.start({report.cluster.bootstrap_servers!r}, state_dir={str(tmp_path)!r})
        running.wait_until_caught_up({PATIENCE})
        os.kill(os.getpid(), {signal.SIGKILL:d})
    """
    assert subprocess.run([sys.executable, "-c", script], check=False).returncode == -signal.SIGKILL
    report.version(paid).run(until="end", state_dir=tmp_path)
    assert report.sums() == {"a": 10}


@pytest.mark.parametrize("writer", ["program", "user"])
def test_the_rows_of_other_writers_stay(report, writer):
    if writer == "user":
        out = report.cluster.create_topic(report.out, compact=True)
        out.write([{"shop": "b", "cents": 7}], keys=["b"])
    report.version().run(until="end")
    if writer == "program":
        report.version(name=f"{report.id}.other").run(until="end")
    for _ in range(2):
        with pytest.raises(IncompatibleProgramError, match=r"the key b'b'.*pabal topic clear"):
            report.version(paid).run(until="end")
    report.version(paid).run(until="end", keep_results=True)
    report.version(paid).run(until="end")
    assert report.sums() == {"a": 10, "b": 7}


def test_an_output_with_foreign_rows_is_right_after_it_is_cleared(report):
    out = report.cluster.create_topic(report.out, compact=True)
    out.write([{"shop": "c", "cents": 7}], keys=["c"])
    report.version().run(until="end")
    out.clear()
    report.version(paid).reset()
    report.version(paid).run(until="end")
    assert report.sums() == {"a": 10}


def test_streams_are_not_repeated(report):
    clicks = report.cluster.create_topic(f"{report.id}.clicks")
    clicks.write(["a", "b"])

    def version(edit, word):
        program = report.version(edit)
        words = program.stream(clicks.name, str).filter(col("value") != word)
        words.group_by("value").agg(n=col("value").len()).table("counts")
        words.to(f"{report.id}.copy")
        return program

    version(lambda sales: sales, "x").run(until="end")
    with pytest.raises(IncompatibleProgramError, match=r"yields a stream.*pabal streams reset"):
        version(paid, "b").run(until="end")
    assert report.sums() == {"a": 510, "b": 7}
    version(paid, "b").run(until="end", keep_results=True)
    version(paid, "b").run(until="end")
    assert report.sums() == {"a": 10}
    assert len(report.cluster.topic(f"{report.id}.copy")) == 2


@dataclass
class Count:
    n: int = 0

    def on_record(self, sale) -> int:
        self.n += 1
        return self.n


def total(sales, out, **more):
    sales.group_by("shop").agg(col("cents").sum(), **more).to(out)


def windowed(sales, out, grace):
    sales.group_by("shop").window(tumbling(days=1), grace=grace).agg(col("cents").sum()).to(out)


def above(least):
    return lambda sales, out: total(sales.filter(lambda sale: sale["cents"] > least), out)


def run_stream(report, *branches, **settings):
    program = report.cluster.streams(report.id, application_server="off")
    for index, branch in enumerate(branches):
        branch(program.stream(report.sales.name), f"{report.out}{index or ''}")
    with program.start(**settings) as running:
        running.wait_until_caught_up(PATIENCE)
    return program


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (total, [lambda sales, out: total(sales, out, n=col("cents").len())]),
        (total, [lambda sales, out: total(paid(sales), out)]),
        (above(0), [above(100)]),
        (total, [total, lambda sales, out: sales.unique("shop", within=60).to(out)]),
        (total, [total, lambda sales, out: sales.group_by("paid").process(Count).to(out)]),
        (total, [total, total]),
    ],
)
def test_an_edit_that_earlier_rows_would_miss_is_refused(report, before, after):
    run_stream(report, before)
    with pytest.raises(IncompatibleProgramError, match="pabal streams reset"):
        run_stream(report, *after)
    run_stream(report, before).reset()
    run_stream(report, *after)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (total, [total, lambda sales, out: paid(sales).to(out)]),
        (total, [lambda sales, out: total(sales.peek(lambda sale: None), out)]),
        (lambda sales, out: sales.to(out), [lambda sales, out: paid(sales).to(out)]),
        (lambda *both: windowed(*both, 60), [lambda *both: windowed(*both, 600)]),
        (lambda sales, out: total(sales.drop("paid"), out), None),
    ],
)
def test_other_edits_and_new_fields_go_on(report, before, after):
    run_stream(report, before)
    report.sales.write([{"shop": "b", "paid": True, "cents": 1, "note": "new"}], keys=["4"])
    run_stream(report, *(after or [before]))


def test_the_run_after_a_reset_deletes_the_groups_of_a_stream_that_are_gone(report):
    run_stream(report, total, lambda sales, out: sales.to(out)).reset()
    run_stream(report, above(100), lambda sales, out: sales.to(out))
    assert report.sums() == {"a": 500}
    assert len(report.cluster.topic(f"{report.out}1").read()) == 6


def test_another_version_of_python_is_no_edit(report, monkeypatch):
    run_stream(report, above(0))
    monkeypatch.setattr(edits, "_PYTHON", "2.7")
    run_stream(report, above(1))  # It stands for the same function with another syntax tree.
    assert report.sums() == {"a": 510, "b": 7}


def test_an_edit_is_noticed_at_the_first_start_after_format_8(report):
    run_stream(report, total)
    listing = report.cluster.topic(f"{report.id}-program")
    version = [one.value for one in listing.read() if one.key == "version"][-1]
    earlier = {name: version[name] for name in ("results", "sources")}
    listing.write([earlier], keys=["version"], partition=0)
    with pytest.raises(IncompatibleProgramError, match="pabal streams reset"):
        run_stream(report, lambda sales, out: total(paid(sales), out))
    report.sales.write([{"shop": "b", "paid": True, "cents": 1, "note": "new"}], keys=["4"])
    run_stream(report, total)
    assert report.sums() == {"a": 510, "b": 8}


def test_a_table_whose_topic_has_lost_records_keeps_its_state(report):
    report.version().run(until="end")
    report.sales.config["cleanup.policy"] = "delete"
    report.sales.clear()
    assert "outdated" in {one.kind for one in report.version(paid).changes()}
    with pytest.raises(IncompatibleProgramError, match="retention has deleted records of"):
        report.version(paid).run(until="end")
    assert report.sums() == {"a": 510, "b": 7}


class Table:
    """A topic of change records whose columns change."""

    def __init__(self, cluster):
        self.cluster, self.name = cluster, uuid4().hex
        self.types = {"id": "int32", "zip": "int32", "price": "decimal(6,2)"}
        cluster.create_topic(self.name, compact=True)
        self.send(id=1, zip=10115, price="10.00")

    def send(self, *headers, **row):
        given = [("op", "snapshot"), ("columns", json.dumps(self.types)), *headers]
        with self.cluster.producer() as producer:
            key = json.dumps({"id": row["id"]})
            producer.send(self.name, json.dumps(row), key=key, headers=given)

    def program(self):
        program = self.cluster.streams(f"{self.name}.report", on_error="stop")
        program.table(self.name).select(col("price").sum().cast(float)).to(f"{self.name}.out")
        return program

    def total(self):
        return self.cluster.topic(f"{self.name}.out").tail(1).values[0]["price"]


@pytest.fixture
def table(cluster):
    return Table(cluster)


@pytest.mark.parametrize("zip_code", [{"zip": "N1 9GU"}, {}])
def test_a_program_follows_a_column_that_it_does_not_use(table, zip_code, caplog):
    with table.program().start() as running:
        table.types = {"id": "int64", "price": "decimal(8,2)"} | dict.fromkeys(zip_code, "text")
        table.send(id=2, price="5.00", **zip_code)
        table.send(id=3, price="1.00", **zip_code)
        running.wait_until_caught_up(PATIENCE)
    assert table.total() == 16
    assert caplog.text.count("no result uses it") == 1


@pytest.mark.parametrize(
    ("types", "row", "message"),
    [
        ({"price": "decimal(12,4)"}, {"price": "123456.1234"}, r"'price' .* now decimal\(12,4\)"),
        ({"id": "text"}, {"id": "two"}, r"'id' .* is now text instead of int32"),
    ],
)
def test_a_program_stops_at_a_type_that_it_cannot_follow(table, types, row, message):
    row = {"id": 2, "zip": 1, "price": "1.00"} | row
    program = table.program()
    program.run(until="end")
    table.types |= types
    table.send(**row)
    with pytest.raises(StreamsError, match=message):
        program.run(until="end")
    assert table.total() == 10
    table.program().run(until="end")
    assert table.total() == 10 + float(row["price"])


def test_a_total_has_a_row_although_no_record_reaches_it(cluster):
    topic = cluster.create_topic(uuid4().hex, partitions=3, compact=True)

    def count(least):
        program = cluster.streams(f"{topic.name}.report")
        large = program.table(topic.name, int).filter(col("value") >= least)
        large.select(n=col("value").len()).to(f"{topic.name}.out")
        return program

    with count(0).start() as running:
        running.wait_until_caught_up(PATIENCE)
        assert cluster.topic(f"{topic.name}.out").read().values == [{"n": 0}]
    with cluster.producer() as producer:
        producer.send(topic.name, "5", key="tea")
    for least in (1, 9):
        count(least).run(until="end")
    assert [row["n"] for row in cluster.topic(f"{topic.name}.out").read().values] == [0, 1, 0]


def test_a_program_stops_when_a_column_that_it_uses_is_gone(table):
    program = table.program()
    del table.types["price"]
    table.send(id=1, zip=10115)
    with pytest.raises(StreamsError, match=r"the column 'price' of \w+ is gone"):
        program.run(until="end")


def test_a_stream_does_not_count_the_rows_that_a_repair_sends_again(table, caplog):
    table.send(("resent", "true"), id=1, zip=10115, price="10.00")
    program = table.cluster.streams(f"{table.name}.sums")
    program.stream(table.name).select("id").to(f"{table.name}.out")
    program.run(until="end")
    assert table.cluster.topic(f"{table.name}.out").read().values == [{"id": 1}]
    assert "1 row is ignored" in caplog.text


def test_a_table_keeps_the_values_that_compaction_may_have_removed(table):
    table.send(("unchanged", '["price"]'), id=1, zip=10117)
    table.program().run(until="end")
    table.types["note"] = "text"
    table.send(id=2, zip=1, price="1.00", note="new")
    table.program().run(until="end")
    assert table.total() == 11


def test_a_delete_with_the_new_columns_does_not_hide_that_one_is_gone(table):
    program = table.program()
    del table.types["price"]
    with table.cluster.producer() as producer:
        headers = {"op": "delete", "columns": json.dumps(table.types)}
        producer.send(table.name, None, key='{"id":1}', headers=headers)
    table.send(id=2, zip=10115)
    with pytest.raises(StreamsError, match=r"the column 'price' of \w+ is gone"):
        program.run(until="end")


def with_a_namesake(report, edit=lambda sales: sales):
    def both(sales):
        paid(sales).group_by("shop").agg(col("cents").sum()).to(f"{report.out}.paid")
        return edit(sales)

    return report.version(both)


def test_a_report_stays_right_when_a_namesake_comes_and_goes(report):
    for count, version in enumerate([Report.version, with_a_namesake, Report.version], 1):
        report.sales.write([vars(Sale("b", True, 1))], keys=[f"new {count}"])
        version(report).run(until="end")
        assert report.sums() == {"a": 510, "b": 7 + count}


def test_a_namesake_does_not_displace_state_that_cannot_be_computed_again(report):
    def peeked(sales):
        return sales.peek(lambda sale: None)

    report.version(peeked).run(until="end")
    with pytest.raises(IncompatibleProgramError, match="would see all rows again"):
        with_a_namesake(report, peeked).run(until="end")


JOINS = {
    "stream": lambda sales, shops: (
        sales.to_stream().join(shops, on="shop").unique("cents", within=60)
    ),
    "tables": lambda sales, shops: sales.join(shops, on="shop"),
    "semi": lambda sales, shops: sales.join(shops, on="shop", how="semi"),
}


def joined(report, kind):
    shops = report.cluster.create_topic(f"{report.id}.shops", partitions=2, exist_ok=True)
    shops.write([{"shop": "b", "town": "Ulm"}], key="shop")
    program = report.cluster.streams(report.id, application_server="off")
    JOINS[kind](program.table(report.sales.name), program.table(shops.name)).to(report.out)
    return program


@pytest.mark.parametrize("kind", JOINS)
def test_a_join_stops_at_a_new_field_and_then_goes_on_with_it(report, kind):
    program, sale = joined(report, kind), {"shop": "b", "paid": True, "cents": 1, "note": "new"}
    program.run(until="end")
    report.sales.write([sale], keys=["4"])
    with pytest.raises(StreamsError, match="note"):
        program.run(until="end")
    joined(report, kind).run(until="end")
    rows = report.cluster.topic(report.out).read().values
    assert any(row.items() >= sale.items() for row in rows if row)
