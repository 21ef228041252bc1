"""The console in a notebook, in a saved file, and in the report of a failed test."""

import re
import socket
import subprocess
import sys
import threading
from pathlib import Path

import nbformat
import pytest

import pabal

EXECUTE = Path(__file__).parents[3] / "notebooks" / "execute.py"

pytest_plugins = ["pytester"]


@pytest.mark.parametrize("has_widgets", [True, False])
def test_a_saved_notebook_keeps_the_last_picture_and_no_token(tmp_path, has_widgets):
    cells = [
        "" if has_widgets else "import sys; sys.modules['anywidget'] = None",
        "import pabal; cluster = pabal.Cluster(); console = cluster.console(); console",
        f"import pathlib; pathlib.Path({str(tmp_path)!r}, 'url').write_text(console.url)",
        "cluster.create_topic('late-comer'); cluster.close()",
    ]
    path = tmp_path / "console.ipynb"
    nbformat.write(
        nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, cells))), path
    )
    subprocess.run([sys.executable, EXECUTE, path], cwd=tmp_path, check=True)
    (still,) = nbformat.read(path, as_version=4).cells[1].outputs
    assert ("data-widget=" in still.data["text/html"]) == has_widgets
    assert "late-comer-0: leader" in still.data["text/html"]
    assert "mathjax_ignore" in still.data["text/html"]  # Or it would typeset text like $1 or $2.
    assert ("pip install anywidget" in still.data["text/html"]) != has_widgets
    assert (tmp_path / "url").read_text().partition("token=")[2] not in path.read_text()


def test_a_saved_file_stands_alone(cluster, tmp_path):
    console = cluster.console()
    console.save(tmp_path / "cluster.html")
    cluster.create_topic("orders")
    text = console.save(tmp_path / "cluster.html").read_text()
    assert re.findall("<h1[^>]*>([^<]*)", text) == ["Overview", "Topics", "Groups"]
    assert "orders-0: leader" in text
    assert not re.search("<script|<form|<button| href=| src=", text)
    assert console.url.partition("token=")[2] not in text


def test_a_page_that_does_not_exist_is_refused(cluster):
    with pytest.raises(ValueError, match="there is no page 'topic/orders'"):
        cluster.console().view("topic/orders")


def test_a_view_does_not_move_in_a_terminal_or_after_the_end(cluster, capsys):
    console = cluster.console()
    view = console.view("topics")
    view._ipython_display_()
    assert "pabal-view" not in [one.name for one in threading.enumerate()]
    assert "needs a notebook" in capsys.readouterr().out
    console.close()
    with pytest.raises(pabal.errors.PabalError, match="closed"):
        view._ipython_display_()


def test_a_page_that_waits_for_a_broker_leaves_time_for_the_others(cluster, tmp_path):
    silent = socket.create_server(("127.0.0.1", 0))
    with silent, cluster.console(registry=f"http://127.0.0.1:{silent.getsockname()[1]}") as console:
        text = console.save(tmp_path / "it.html", "schemas", "security", timeout=2).read_text()
        silent.close()
    assert "no authorizer" in text
    assert "Not read in time" in text


def test_a_failed_test_links_to_its_picture(pytester):
    pytester.makepyfile("def test_it(pabal_cluster): assert not pabal_cluster.create_topic('tea')")
    output = pytester.runpytest_subprocess().stdout.str()
    assert "tea-0: leader" in Path(re.search("picture: file://(.*)", output)[1]).read_text()
