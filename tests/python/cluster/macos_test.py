"""What macOS does differently, with stand-ins for its sockets and its file system."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

import pabal
from pabal import errors

HERE = Path(__file__).parent

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the stand-ins are for Linux")


@pytest.fixture(scope="module")
def bsd_rules(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    library = tmp_path_factory.mktemp("preload") / "bsd_rules.so"
    source = HERE / "bsd_rules.cc"
    subprocess.run(["c++", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return os.environ | {"LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} {library}"}


@pytest.mark.parametrize(
    "check",
    [
        "a_reserved_port_refuses_connections_and_takes_its_broker_back",
        "an_http_server_closes",
        "the_limit_of_open_files_rises_as_far_as_it_can",
    ],
)
def test_under_the_rules_of_bsd(bsd_rules: dict[str, str], check: str) -> None:
    command = [sys.executable, str(HERE / "bsd_program.py"), "the_rules_apply", check]
    done = subprocess.run(command, env=bsd_rules, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def restart_ignoring_case(broker: pabal.Broker, directory: Path) -> None:
    """A broker concludes that from finding its file ``.lock`` in upper case."""
    broker.stop()
    (directory / ".LOCK").touch()
    broker.start()


@pytest.mark.parametrize("name", ["Shop.Orders", "shop.orderS", "__Cluster_Metadata"])
def test_where_case_is_ignored_a_topic_needs_a_folder_of_its_own(name: str) -> None:
    with pabal.Cluster() as cluster:
        cluster.create_topic("shop.orders")
        restart_ignoring_case(cluster.broker(0), cluster.broker(0).directory)
        with pytest.raises(errors.InvalidTopicError, match=r"collides with .* ignores case"):
            cluster.create_topic(name)
        cluster.create_topic(f"{name}2")


def test_where_case_is_ignored_topics_of_one_request_collide_too() -> None:
    with pabal.Cluster() as cluster:
        restart_ignoring_case(cluster.broker(0), cluster.broker(0).directory)
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap_servers})
        created = admin.create_topics([NewTopic("orders", 1), NewTopic("Orders", 1)])
        assert created["orders"].exception() is None
        assert "ignores case" in str(created["Orders"].exception())


def test_a_directory_that_ignores_case_is_not_used_for_topics_that_differ_only_in_it(
    tmp_path: Path,
) -> None:
    with pabal.Cluster(config={"log.dirs": f"{tmp_path}/a,{tmp_path}/b"}) as cluster:
        cluster.create_topic("orders")
        cluster.create_topic("Orders")
        broker = cluster.broker(0)
        restart_ignoring_case(broker, tmp_path / "b")
        cluster.wait_until(lambda: "would share folders" in "".join(broker.log_tail(1000)))
