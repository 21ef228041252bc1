"""A broker can be killed while it is cut off."""

import pytest

import pabal


@pytest.mark.timeout(120, method="thread")  # A shard that spins does not let a signal through.
def test_killing_a_broker_that_is_cut_off_ends_it():
    for _ in range(10):
        with pabal.Cluster(brokers=3, config={"broker.session.timeout.ms": 1000}) as cluster:
            with cluster.admin() as admin:
                admin.create_topic("orders", replicas=[[0, 1], [1, 2], [2, 0]])
            cluster.partition([0], [1, 2])
            producer = cluster.producer()
            # Meanwhile, the brokers' requests to one another pile up behind the cut.
            with pytest.raises(TimeoutError):
                producer.send("orders", b"tea", partition=2).result(timeout=0.2)
            cluster.broker(0).kill()
            assert not cluster.broker(0).is_running
            with pytest.raises(TimeoutError):
                producer.close(timeout=0)
