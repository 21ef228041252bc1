"""Checks that stored dead letters of format 2 are sent back, except for those with a receipt.

``python tests/system/upgrade/dead_letters_test.py NAME`` wrote each archive, with
``PYTHONPATH=tests``: one with the first build of that format, and one with the wheel of 0.8.0.
"""

import sys
import tempfile
from pathlib import Path
from unittest import mock

import pytest

import pabal
from system.upgrade.default_settings_test import FOLDER, SIZES
from system.upgrade.shares_test import extract
from system.upgrade.write import pack


def serve(cluster):
    with cluster.consumer("billing.orders", group="billing", value_deserializer=int) as orders:
        orders.run(repr, dead_letters=True, until_empty=True)


def compute(cluster):
    shop = cluster.streams("shop", application_server="off", state_dir="/tmp/pabal-sample")
    shop.stream("shop.orders", int).to("bills")
    with pytest.raises(pabal.streams.FailedRecordError):
        shop.run(until="end")


WRITERS = {"billing": serve, "shop": compute}


def write(directory, archive):
    """Each writer has a letter that was sent back and has failed again, and a further one."""
    with pabal.Cluster(data_dir=directory, config=SIZES) as cluster:
        for name, handle in WRITERS.items():
            orders = cluster.create_topic(f"{name}.orders")
            orders.write(["tea"])
            handle(cluster)
            assert cluster.group(name).redrive() == 1
            orders.write(["mate"], keys=["ann"])
            handle(cluster)
    pack(directory, FOLDER, archive)


@pytest.mark.parametrize("archive", ["dead_letters", "dead_letters_0.8.0"])
@pytest.mark.parametrize("name", WRITERS)
def test_only_the_letters_without_a_receipt_are_sent(tmp_path, name, archive):
    with pabal.Cluster(data_dir=extract(FOLDER / f"{archive}.tar.xz", tmp_path)) as cluster:
        orders = cluster.topic(f"{name}.orders")
        assert (cluster.group(name).redrive(), cluster.group(name).redrive()) == (2, 0)
        assert [(row.key, row.value) for row in orders.tail(2)] == [(None, "tea"), ("ann", "mate")]


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as scratch,
        mock.patch("socket.gethostname", return_value="example"),
    ):
        write(Path(scratch), sys.argv[1])
