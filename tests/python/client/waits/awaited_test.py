"""Waits in asyncio leave the loop free, and a wrong way to call them fails."""

import asyncio
import sys
import threading
from types import SimpleNamespace

import pytest

from pabal import Cluster, Topic, aio

pytest_plugins = ["pytester"]


async def test_the_application_runs_during_waits(
    pabal_cluster: Cluster, pabal_topic: Topic
) -> None:
    waits = [asyncio.create_task(pabal_topic.aio.wait_for(count)) for count in (1, 2)]
    async with aio.Producer(pabal_cluster.bootstrap_servers) as producer:
        await producer.send(pabal_topic.name, b"tea")
        assert (await waits[0]).values == ["tea"]
        await producer.send(pabal_topic.name, b"mate")
        assert await waits[1] == await pabal_topic.aio.assert_count(2)
    with pytest.raises(TimeoutError, match="did not commit"):
        await pabal_cluster.group("absent").aio.wait_until_committed(timeout=0)


async def test_a_cancelled_wait_ends_its_thread(pabal_topic: Topic) -> None:
    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(pabal_topic.aio.wait_for(timeout=3600), 0.05)
    for thread in threading.enumerate():
        if thread.name.startswith("pabal-wait"):
            thread.join()


async def test_only_a_notebook_may_block_its_loop(
    pabal_cluster: Cluster, pabal_topic: Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(RuntimeError, match=r"write await topic\.aio\.assert_count"):
        pabal_topic.assert_count(0)
    with pytest.raises(RuntimeError, match=r"write await group\.aio\.wait_until_listening"):
        pabal_cluster.group("absent").wait_until_listening()
    ipython = SimpleNamespace(get_ipython=lambda: SimpleNamespace(kernel=object()))
    monkeypatch.setitem(sys.modules, "IPython", ipython)
    with pytest.raises(TimeoutError, match="blocks the event loop"):
        pabal_topic.wait_for(timeout=0)


def test_a_coroutine_is_no_true_condition(pabal_cluster: Cluster) -> None:
    with pytest.raises(TypeError, match="pass a plain function"):
        pabal_cluster.wait_until(asyncio.Event().wait)


def test_a_forgotten_await_fails_the_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
    import unittest, pytest
    def test_forgets(pabal_topic):
        assert pabal_topic.aio.wait_for(3)
    def test_is_innocent():
        pass
    class Shop(unittest.IsolatedAsyncioTestCase):
        @pytest.fixture(autouse=True)
        def connect(self, pabal_topic):
            self.topic = pabal_topic
        async def test_forgets(self):
            self.topic.aio.assert_count(3)
        async def test_awaits(self):
            await self.topic.aio.assert_count(0)
    """
    )
    result = pytester.runpytest_inprocess("-p", "no:asyncio")
    result.assert_outcomes(passed=2, failed=2)
    result.stdout.fnmatch_lines(["topic.aio.wait_for() checked nothing: add await"])


@pytest.mark.skipif(not hasattr(pytest, "Subtests"), reason="pytest 9 has subtests")
def test_a_wait_may_be_awaited_after_a_subtest(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
    import asyncio
    def test_awaits(pabal_topic, subtests):
        arrival = pabal_topic.aio.wait_for(1)
        with subtests.test("write"):
            pabal_topic.write(["tea"])
        assert len(asyncio.run(arrival)) == 1
    def test_forgets(pabal_topic, subtests):
        with subtests.test("wait"):
            pabal_topic.aio.wait_for(1)
    """
    )
    pytester.runpytest_inprocess("-p", "no:asyncio").assert_outcomes(passed=1, failed=1)
