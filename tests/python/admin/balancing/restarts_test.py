"""A broker is killed right before a request of a balance or removal, and returns."""

import threading
from contextlib import contextmanager
from itertools import count

import pytest

import pabal
from pabal._client.requests import sending
from pabal.balancing import plan_balance
from python.admin.balancing.inspection import held, throttles

pytestmark = pytest.mark.filterwarnings("ignore:broker . is down; orders waits for it")


@contextmanager
def killed_before(broker, request, number=0, *, returns=True):
    exchange, numbers, kills = sending._Call._exchange, count(), []
    restart = threading.Timer(0.5, broker.start if returns else list)

    def kill_first(call, *arguments):
        if request in (call._api.name, "any") and next(numbers) == number:
            kills.append(broker.kill())
            restart.start()
        return exchange(call, *arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sending._Call, "_exchange", kill_first)
        try:
            yield
        finally:
            if kills:
                restart.join()
    assert kills


MOMENTS = [
    (1, "DescribeLogDirs", 0),
    (1, "DescribeLogDirs", 1),
    (0, "IncrementalAlterConfigs", 1),
    (0, "AlterPartitionReassignments", 0),
    *(
        pytest.param(number % 2, "any", number, marks=pytest.mark.exhaustive)
        for number in range(3, 30)
    ),
]


@pytest.mark.parametrize(("broker", "request_name", "number"), MOMENTS)
def test_a_balance_waits(cluster, admin, broker, request_name, number):
    with killed_before(cluster.broker(broker), request_name, number):
        plan_balance(admin).run()
    assert (held(admin), throttles(admin)) == ({0: 1, 1: 1}, {})


@pytest.mark.parametrize(
    ("broker", "request_name"), [(1, "IncrementalAlterConfigs"), (0, "UnregisterBroker")]
)
def test_a_removal_waits(cluster, broker, request_name):
    cluster.balance()
    with killed_before(cluster.broker(broker), request_name):
        cluster.remove_broker(1)
    with cluster.admin() as admin:
        assert (held(admin), throttles(admin)) == ({0: 2}, {})


def test_a_broker_that_does_not_return_counts_as_down(cluster):
    with (
        pabal.Admin(cluster, default_api_timeout_ms=3000) as admin,
        killed_before(cluster.broker(1), "DescribeLogDirs", returns=False),
    ):
        assert plan_balance(admin).moves == ()


def test_neither_a_bystander_nor_a_stopped_cluster_is_awaited(cluster):
    with pabal.Admin(cluster, default_api_timeout_ms=3_600_000) as admin:
        plan = plan_balance(admin, exclude="orders")
        cluster.broker(1).stop()
        plan.run()
        cluster.broker(0).stop()
        with pytest.raises(pabal.errors.BrokerNotAvailableError):
            plan_balance(admin)
