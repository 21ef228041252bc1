"""After an interruption at any step, a job is either decided for the brokers too, or undecided."""

import asyncio
from contextlib import suppress

import pytest

from pabal import aio
from python.queues.queue_setup import take
from support.interrupting import at_every_step


@pytest.mark.parametrize("decision", ["accept", "reject"])
def test_a_decision_is_made_whole_or_not_at_all(own_office, decision):
    queue, count = own_office.queue(), 0
    for interruption in at_every_step():
        own_office.send("tea")
        (job,) = take(queue)
        count += 1
        with suppress(KeyboardInterrupt), interruption.armed():
            getattr(job, decision)()
        with suppress(RuntimeError):  # It is decided already.
            getattr(job, decision)()
        assert queue.flush(), interruption
        assert queue.metrics()["held_jobs"] == 0, interruption
    queue.close()  # The brokers release what they have not heard of.
    own_office.send("last")
    assert [job.value for job in take(own_office.queue())] == [b"last"]
    if decision == "reject":
        assert len(own_office.letters(count)) == count


@pytest.mark.parametrize("share", [0.3, pytest.param(1, marks=pytest.mark.exhaustive)])
def test_a_queue_is_closed_after_an_interruption_at_any_step(own_office, share):
    for interruption in at_every_step(share=share):
        own_office.send("tea")
        queue = own_office.queue()
        take(queue)[0].accept()
        with suppress(KeyboardInterrupt), interruption.armed():
            queue.close()
        queue.close()
        assert not own_office.admin.describe_group(own_office.group).members, interruption


def test_an_acceptance_without_an_answer_is_not_denied(cluster, own_office, caplog):
    own_office.send("tea")
    queue = own_office.queue()
    (job,) = take(queue)
    with cluster.lose_response("ShareAcknowledge"):
        job.accept()
        assert not queue.flush()
    assert "offset 0 may not have been accepted" in caplog.text


async def test_a_cancelled_flush_leaves_its_result_to_the_next(cluster, own_office):
    own_office.send("tea")
    async with aio.Queue(own_office.servers, own_office.topic, group=own_office.group) as queue:
        (job,) = await queue.poll(20)
        with cluster.delay_response("ShareAcknowledge", 3600) as delay:
            job.accept()
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(queue.flush(), 0.05)
            await asyncio.to_thread(delay.wait)
            cluster.disconnect()
        while not queue.metrics()["refused_total"]:
            await asyncio.sleep(0.01)
        assert not await queue.flush()
