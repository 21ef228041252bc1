"""The live picture in a kernel without a browser."""

import subprocess
import sys
from pathlib import Path

import nbformat
import pytest

EXECUTE = Path(__file__).parents[4] / "notebooks" / "execute.py"
CELLS = [
    "import pabal, threading; cluster = pabal.Cluster(); orders = cluster.create_topic('orders')",
    "orders.live()",
    "orders.live()",
    "print(str(threading.enumerate()).count('pabal-live'))",
    "import sys; sys.modules['anywidget'] = None; orders.write(['tea'], keys=['$ann$'])",
    "orders.live('kitchen')",
    "cluster.close(); print([t.name for t in threading.enumerate() if 'pabal' in t.name])",
]


@pytest.mark.slow
def test_a_rerun_ends_the_earlier_picture_and_the_notebook_keeps_a_still_one(tmp_path):
    path = tmp_path / "live.ipynb"
    cells = list(map(nbformat.v4.new_code_cell, CELLS))
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path)
    subprocess.run([sys.executable, EXECUTE, path], cwd=tmp_path, check=True)
    outputs = [cell.outputs for cell in nbformat.read(path, as_version=4).cells]
    assert (outputs[3][0].text, outputs[6][0].text) == ("1\n", "[]\n")
    (still,) = (output.data["text/html"] for output in outputs[5])
    for text in ("$ann$", "mathjax_ignore", "group kitchen", "pip install anywidget"):
        assert text in still
    assert "<button" not in still


def test_a_terminal_is_told_what_to_use_instead(pabal_cluster, capsys):
    pabal_cluster.create_topic("watched", replace=True).live()._ipython_display_()
    assert "plot(replicas=True)" in capsys.readouterr().out


def test_a_failed_send_of_the_picture_is_not_reported_again_at_exit():
    program = """
import pabal
from python.console.live.learners import PageLearner
cluster = pabal.Cluster()
learner = PageLearner(cluster.create_topic("prices", compact=True).live())
learner.click("Send")
learner.sees("without a key has failed")
"""
    done = subprocess.run(
        [sys.executable, "-c", program],
        cwd=Path(__file__).parents[3],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
