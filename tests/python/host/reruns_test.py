"""A cell that runs again closes what it replaces, and nothing that the user still holds."""

import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from pabal._base.local_clusters import open_clusters
from pabal.errors import PabalError
from support.cells import RunCell, notebook
from support.kafka import free_ports

START = "cluster = pabal.Cluster()"


@pytest.fixture
def run(tmp_path: Path) -> Iterator[RunCell]:
    others = set(open_clusters)
    with notebook(tmp_path) as run_cell:
        run_cell("import pabal, types", None)
        yield run_cell
    for cluster in set(open_clusters) - others:
        cluster.owner.close()


@pytest.mark.parametrize("cell", ["a", None])
def test_a_replaced_cluster_is_closed_with_its_console(
    run: RunCell, cell: str | None, capsys: pytest.CaptureFixture[str]
) -> None:
    code = f"{START}\ncluster.console()\ncluster"
    others = set(threading.enumerate())
    first = run(code, cell)["cluster"]
    threads = set(threading.enumerate()) - others
    run("cluster.create_topic('orders')", "b")
    assert not run(code, cell)["cluster"].is_closed
    assert first.is_closed
    for thread in threads:
        thread.join()
    assert capsys.readouterr().out.count("Closed the") == 1


def test_a_cell_is_recognized_by_its_name_in_ipython_7(run: RunCell) -> None:
    shell = run("shell = get_ipython()", None)["shell"]
    run_code = shell.run_code
    shell.run_code = lambda code, *rest, **options: run_code(
        code.replace(co_name="<cell line: 1>"), *rest, **options
    )
    first = run(START, "a")["cluster"]
    run(START, "a")
    assert first.is_closed


def test_a_replaced_cluster_is_closed_and_not_just_collected(
    run: RunCell, capsys: pytest.CaptureFixture[str]
) -> None:
    for _ in range(2):
        run(f"import gc\n{START}\ngc.collect()", "a")
    assert "Closed the cluster" in capsys.readouterr().out


def test_a_console_is_replaced_on_the_same_cluster(run: RunCell) -> None:
    cluster = run(START, "a")["cluster"]
    first, second = (run("console = cluster.console()", "b")["console"] for _ in range(2))
    with pytest.raises(PabalError, match="the console is closed"):
        first.view()
    assert second.view() and not cluster.is_closed


@pytest.mark.parametrize(
    "holder",
    [
        "cluster",
        "[(1, cluster)]",
        "types.SimpleNamespace(a=cluster)",
        "lambda c=cluster: c",
        "(lambda c: lambda: c)(cluster)",
    ],
)
def test_a_cluster_in_another_variable_stays(run: RunCell, holder: str) -> None:
    first = run(START, "a")["cluster"]
    run(f"_kept = {holder}", "b")
    run(START, "a")
    assert not first.is_closed


def test_other_cells_and_failed_starts_close_nothing(run: RunCell) -> None:
    first = run(START, "a")["cluster"]
    run("another = pabal.Cluster()", "a")
    run(START, "b")
    with pytest.raises(ValueError, match="at least one broker"):
        run("cluster = pabal.Cluster(0)", "a")
    assert not first.is_closed


def test_a_cluster_that_never_had_a_variable_stays(run: RunCell) -> None:
    code = "orders = pabal.Cluster().create_topic('orders')"
    first = run(code, "a")["orders"]
    run(code, "a")
    assert first.partitions == 1


def test_a_folder_and_a_port_are_handed_over(run: RunCell, tmp_path: Path) -> None:
    code = f"cluster = pabal.Cluster(data_dir={str(tmp_path / 'data')!r})"
    run(code, "a")["cluster"].create_topic("orders")
    assert list(run(code, "a")["cluster"].topics()) == ["orders"]
    (port,) = free_ports(1)
    for _ in range(2):
        cluster = run(f"cluster = pabal.Cluster(port={port})", "b")["cluster"]
        assert cluster.bootstrap_servers == f"127.0.0.1:{port}"


@pytest.mark.parametrize("holder", ["{}", "[{}]", "dict(trials=[(3, {})])"])
def test_a_kept_topic_keeps_its_cluster(
    run: RunCell, holder: str, capsys: pytest.CaptureFixture[str]
) -> None:
    first = run(START, "a")["cluster"]
    run("kept = " + holder.format("cluster.create_topic('orders')"), "b")
    for _ in range(2):
        run(START, "a")
    assert not first.is_closed
    assert capsys.readouterr().out.count("holds its topic orders") == 1
    run("del kept", "c")
    run(START, "a")
    assert first.is_closed


def test_a_collected_topic_keeps_its_port(run: RunCell) -> None:
    code = f"cluster = pabal.Cluster(port={free_ports(1)[0]}); orders = cluster.create_topic('o')"
    _, second = (run(code, "a")["cluster"] for _ in range(2))
    run("trials = [orders]", "b")
    with pytest.raises(RuntimeError, match="its topic o is still kept"):
        run(code, "a")
    assert not second.is_closed
