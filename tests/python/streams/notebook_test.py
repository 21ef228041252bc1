"""Programs in notebooks: cells that run again, the drawn plan, and the first rows of a step."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.streams import Streams, col, record, tumbling
from python.streams.shop import shop as whole_shop
from support.cells import notebook

FIRST_CELL = """
from pabal.streams import Streams, col
shop = Streams("shop")
numbers = shop.stream("numbers", int)
"""
Cell = Callable[..., Any]


@pytest.fixture
def cell(tmp_path: Path) -> Iterator[Cell]:
    """Runs a cell in IPython, with an id as JupyterLab sends it, and returns the results."""
    with notebook(tmp_path) as run_cell:

        def run(code: str, id: str | None = None) -> Any:
            variables = run_cell(code, id)
            return lambda: variables["shop"].apply(numbers=[1, 2])

        run(FIRST_CELL)
        yield run


def test_an_edited_cell_replaces_all_its_steps(cell: Cell) -> None:
    cell("numbers.to('a'); numbers.map(lambda n: n, returns=int).to('b')", id="x")
    results = cell("numbers.filter(col('value') > 1).to('a')", id="x")
    assert results() == {"a": [2]}


def test_a_cell_without_an_id_is_known_by_its_text(cell: Cell) -> None:
    code = "numbers.map(lambda n: -n, returns=int).to('out')"
    cell(code)
    assert cell(code)() == {"out": [-1, -2]}


@pytest.mark.parametrize("ids", [("x", "y"), (None, None)])
def test_two_cells_write_to_one_topic(cell: Cell, ids: tuple[str | None, str | None]) -> None:
    cell("numbers.to('out')", ids[0])
    assert sorted(cell("numbers.select(-col('value')).to('out')", ids[1])()["out"]) == [
        -2,
        -1,
        1,
        2,
    ]


def test_other_cells_read_the_new_version_of_a_table(cell: Cell) -> None:
    cell("t = numbers.group_by(k=0).agg(n=col('value').sum()).table('t')")
    cell("t.to('out')")
    results = cell("t = numbers.group_by(k=0).agg(n=col('value').max()).table('t')")
    assert results() == {"t": [{"k": 0, "n": 2}], "out": [{"k": 0, "n": 2}]}


def test_equal_steps_share_their_state(cell: Cell) -> None:
    code = "sums = shop.stream('numbers', int).group_by(k=0).agg(n=col('value').sum())"
    cell(code)
    cell("sums.to('a')")
    cell(code)
    assert cell("sums.to('b')")() == {"a": [{"k": 0, "n": 3}], "b": [{"k": 0, "n": 3}]}


def test_code_that_is_executed_again_replaces_its_sinks_but_a_loop_does_not() -> None:
    scope: dict[str, Any] = {}
    exec(FIRST_CELL, scope)  # noqa: S102
    loop = "for n in (10, 20): numbers.select(col('value') + n * {}).to('out')"
    for factor in (1, 2):
        exec(compile(loop.format(factor), "cell", "exec"), scope)  # noqa: S102
    assert sorted(scope["shop"].apply(numbers=[1])["out"]) == [21, 41]


def test_steps_that_reach_no_sink_are_left_out() -> None:
    shop = Streams("shop")
    assert str(shop) == "<pabal.Streams shop: 0 steps>"
    numbers = shop.stream("numbers", int)
    numbers.map(lambda n: 1 // 0, returns=int)
    numbers.to("out")
    assert repr(shop) == "<pabal.Streams shop: 2 steps>"


def test_the_plan_as_text() -> None:
    shop = Streams("shop", dead_letters="dead")
    words = shop.stream("words", str)
    counts = words.group_by(word="value").window(tumbling(60), late="late")
    counts.agg(n=col("value").count()).to("counts")
    words.to("copy")
    assert str(shop).splitlines() == [
        "shop: 2 parts, 1 repartition topic, 1 store",
        "Each repartition adds one commit interval to the latency.",
        "Records that fail or are late go to dead.",
        "part 0",
        "   0  from(words)",
        "   1  with_key(word)",
        "   2  send(shop-words-by-word-1m-repartition)",
        "   3  to(copy)  <- 0",
        "part 1",
        "   4  receive(shop-words-by-word-1m-repartition)",
        "   5  group_by(word).tumbling(1m).agg(n)  [store words-by-word-1m]  [late rows to late]",
        "   6  to(counts)",
    ]


def test_the_picture_has_a_box_for_each_step_and_a_line_for_each_input() -> None:
    shown, nodes = whole_shop._repr_mimebundle_(), whole_shop.plan().nodes
    assert shown["text/plain"] == str(whole_shop)
    picture = shown["text/vnd.mermaid"]
    boxes = dict(re.findall(r'n(\d+)\["(.*)"\]', picture))
    assert sorted(map(int, boxes)) == list(range(len(nodes)))
    assert "send(shop-lines-by-word-repartition)" in boxes.values()
    assert "table(stock)<br>#91;stock#93;" in boxes.values()
    lines = {(int(a), int(b)) for a, b in re.findall(r"n(\d+) -\.?-> n(\d+)", picture)}
    assert lines == {(one, index) for index, node in enumerate(nodes) for one in node.inputs}


def test_a_label_in_the_picture_stays_text() -> None:
    shop = pabal.Streams("shop")
    shop.stream("words", str).filter(col("value") == '"]<b>`*').to("odd")
    (label,) = re.findall(r'\["(filter.*)"\]', shop._repr_mimebundle_()["text/vnd.mermaid"])
    assert "#34;#93;#60;b#62;#96;#42;" in label


def test_head_reads_a_cluster_and_leaves_no_trace(pabal_cluster_factory: Any) -> None:
    cluster: pabal.Cluster = pabal_cluster_factory()
    cluster.create_topic("numbers", partitions=2)
    cluster.create_topic("names", partitions=2)
    shop = Streams("shop", dead_letters="dead", bootstrap_servers=cluster.bootstrap_servers)
    numbers = shop.stream("numbers", int)
    assert numbers.head() == []
    with cluster.producer() as producer:
        producer.send("names", b"<odd>", key=b"1", timestamp=0)
        producer.send("numbers", b"no number", key=b"1")
        for n in range(300):
            producer.send("numbers", b"%d" % n, key=b"%d" % (n % 2))

    assert len(numbers.head()) == 5
    assert numbers.filter(col("value") > 298).head(bootstrap_servers=cluster) == [299]
    sums = numbers.group_by(record.key).agg(n=col("value").count()).head()
    assert sorted(map(str, sums)) == ["{'key': '0', 'n': 150}", "{'key': '1', 'n': 150}"]
    named = numbers.join(shop.table("names", str)).head(1)
    assert named == [{"value": 1, "value_right": "<odd>"}]
    assert "<td>&lt;odd&gt;</td>" in named._repr_html_()
    assert sorted(cluster.topics()) == ["names", "numbers"]
    assert list(cluster.groups()) == []
