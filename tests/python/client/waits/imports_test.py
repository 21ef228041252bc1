"""Nothing fails because another thread is in the middle of an import."""

import asyncio
import sys
from types import ModuleType

import pytest

import pabal
from pabal._host.ending import is_ctrl_c


@pytest.mark.parametrize(
    "module", ["asyncio", "IPython", "marimo", "gevent.monkey", "pandas", "numpy", "polars"]
)
def test_a_module_that_is_still_empty_counts_as_missing(module, monkeypatch):
    monkeypatch.setitem(sys.modules, module, ModuleType(module))
    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders")
        with cluster.after("Produce", do=lambda: None), cluster.producer() as producer:
            producer.send(orders, b"tea").result()
        orders.write([{"item": "mate"}])
        assert len(orders.wait_for(2)) == 2
        with pytest.raises(TimeoutError):
            orders.wait_for(3, timeout=0.05)
    assert is_ctrl_c(KeyboardInterrupt())


def test_a_task_is_not_taken_for_a_notebook(monkeypatch, pabal_topic):
    async def wait():
        pabal_topic.wait_for(1, timeout=0.05)

    for module in ("IPython", "marimo"):
        monkeypatch.setitem(sys.modules, module, ModuleType(module))
    with pytest.raises(RuntimeError, match="blocks the event loop"):
        asyncio.run(wait())
