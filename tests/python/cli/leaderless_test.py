"""A partition without a leader does not hide the other partitions from an operator."""

import json
from collections.abc import Iterator

import pytest

import pabal
from pabal._cli.cli import main


@pytest.fixture(scope="module")
def servers() -> Iterator[str]:
    with pabal.Cluster(brokers=3) as cluster, cluster.admin() as admin:
        admin.create_topic("orders", replicas=[[0], [2]])
        with cluster.producer() as producer:
            producer.send_many("orders", [b"tea"] * 3, partition=0).result()
        admin.alter_group_offsets("kitchen", {("orders", 0): 1, ("orders", 1): 0})
        cluster.broker(2).stop()
        with pabal.Admin(cluster.broker(0).address) as first:
            cluster.wait_until(lambda: first.describe_topic("orders").partitions[1].leader < 0)
        yield cluster.broker(0).address


def test_a_topic_is_described(servers: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["topic", "describe", "orders", "-b", servers]) == 0
    *_, led, leaderless = map(str.split, capsys.readouterr().out.splitlines())
    assert led == ["0", "0", "0", "0", "0", "3"]
    assert leaderless[:3] + leaderless[-2:] == ["1", "none", "2", "\N{EN DASH}", "\N{EN DASH}"]

    assert main(["topic", "describe", "orders", "--json", "-b", servers]) == 0
    (topic,) = json.loads(capsys.readouterr().out)
    assert [one["log_end_offset"] for one in topic["partitions"]] == [3, None]


def test_a_group_shows_the_rest_and_fails(servers: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["group", "describe", "kitchen", "-b", servers]) == 1
    printed = capsys.readouterr()
    assert printed.out.splitlines()[-1].split()[:5] == ["orders", "0", "1", "3", "2"]
    assert "orders-1 has no leader" in printed.err


def test_a_program_gets_no_partial_lag(servers: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["group", "describe", "kitchen", "--json", "-b", servers]) == 1
    assert '"partitions"' not in capsys.readouterr().out
    with pytest.raises(pabal.errors.LeaderNotAvailableError, match="orders-1 has no leader"):
        _ = pabal.Cluster.connect(servers).group("kitchen").lag
