"""Checks that the commit log of a program and the leap of a registry's ids can be read.

Both belong to the applications' format 5. ``python tests/system/upgrade/moved_application_test.py``
writes the archive if it is missing, with ``PYTHONPATH=tests``.
"""

import tempfile
from pathlib import Path
from unittest import mock

import pabal
from pabal.registry_client import RegistryClient
from python.admin.links.inspection import send, values
from support.archives import unpack
from system.upgrade.links_test import FOLDER, SMALL, point
from system.upgrade.listing import KEPT
from system.upgrade.write import pack

NAME = "moved_application"


def pay(cluster):
    shop = pabal.Streams("shop", application_server="off")
    shop.stream("orders", str).to("payouts")
    shop.run(cluster, until="end")


def write(directory):
    """A cluster with the copies of a program's topics but not its group, and a moved registry."""
    config = {**SMALL, "transaction.state.log.num.partitions": 1}
    with (
        pabal.Cluster(config=KEPT) as seoul,
        pabal.Cluster(data_dir=directory, config=config) as tokyo,
        mock.patch("socket.gethostname", return_value="example"),
    ):
        seoul.create_topic("orders")
        send(seoul, "tea")
        pay(seoul)
        seoul.registry().close()
        link = tokyo.link(seoul, name="seoul")
        link.wait_until_in_sync()
        link.fail_over("_schemas")
        RegistryClient(tokyo.registry().url).register("cups", "int")
        point(tokyo, "127.0.0.1:1")  # Nobody listens there.
    pack(directory, FOLDER, NAME)


def test_a_program_and_a_registry_go_on(tmp_path):
    unpack(FOLDER / f"{NAME}.tar.xz", tmp_path)
    with pabal.Cluster(data_dir=tmp_path / NAME, config=KEPT) as tokyo:
        tokyo.wait_until_in_sync()
        assert tokyo.links()["seoul"].fail_over().programs == ("shop",)
        send(tokyo, "coffee")
        pay(tokyo)
        assert values(tokyo, "payouts") == ["tea", "coffee"]
        client = RegistryClient(tokyo.registry().url)
        assert client.register("pots", "long").id == client.version("cups").id + 1


if __name__ == "__main__" and not (FOLDER / f"{NAME}.tar.xz").exists():
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
