"""Checks that the digests of a program's steps and the state of an exploded table can be read.

Both belong to the applications' format 5. ``python tests/system/upgrade/edited_report_test.py``
writes the archive if it is missing, with ``PYTHONPATH=tests``.
"""

import tempfile
from pathlib import Path
from unittest import mock

import pabal
from pabal.streams import col
from support.archives import unpack
from system.upgrade.links_test import FOLDER, SMALL
from system.upgrade.listing import KEPT
from system.upgrade.write import pack

NAME = "edited_report"


def count_words(cluster, left_out=""):
    text = pabal.Streams("text", application_server="off")
    words = text.table("lines", str).select(word=col("value").str.split(" ")).explode("word")
    words.filter(col("word") != left_out).group_by("word").agg(n=col("word").len()).to("counts")
    kinds = {change.kind for change in text.changes(cluster)}
    text.run(cluster, until="end")
    rows = cluster.topic("counts").read(latest=True).values
    return kinds, {row["word"]: row["n"] for row in rows if row}


def write(directory):
    config = {**SMALL, "transaction.state.log.num.partitions": 1}
    with (
        pabal.Cluster(data_dir=directory, config=config) as cluster,
        mock.patch("socket.gethostname", return_value="example"),
    ):
        cluster.create_topic("lines", compact=True).write(["hot tea", "tea jam"], keys=["a", "b"])
        count_words(cluster)
    for reserve in directory.rglob(".reserve"):  # Large, and made anew at a start.
        reserve.unlink()
    pack(directory, FOLDER, NAME)


def test_a_report_goes_on_and_notices_an_edit(tmp_path):
    unpack(FOLDER / f"{NAME}.tar.xz", tmp_path)
    with pabal.Cluster(data_dir=tmp_path / NAME, config=KEPT) as cluster:
        cluster.topic("lines").write(["tea"], keys=["b"])
        assert count_words(cluster) == ({"kept"}, {"hot": 1, "tea": 2})
        assert count_words(cluster, "hot") == ({"recomputed"}, {"tea": 2})


if __name__ == "__main__" and not (FOLDER / f"{NAME}.tar.xz").exists():
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
