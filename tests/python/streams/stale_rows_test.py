"""The search for stale rows agrees with a plain model, also when the keys do not fit in memory."""

import random

import pytest

from pabal.streams._live import stale_rows as sweep
from pabal.streams._live.clients import Clients


@pytest.mark.parametrize("seed", [1, 2])
def test_a_sweep_that_is_interrupted_is_finished_by_the_next(cluster, monkeypatch, seed):
    monkeypatch.setattr(sweep, "_BYTES_PER_KEY", 32 << 20)  # Memory for 16 keys.
    monkeypatch.setattr(sweep, "_BUFFERED_BYTES_PER_KEY", 32)
    chance, name = random.Random(seed), f"swept-{seed}"
    topic = cluster.create_topic(name, partitions=3)
    keys = [None, b"", *(b"%d" % number for number in range(100))]

    def write(count, partitions):
        last = {}
        with cluster.producer() as producer:
            for _ in range(count):
                key, value = chance.choice(keys), chance.choice([None, b"", b"row"])
                partition = partitions[keys.index(key) % len(partitions)]
                headers = [("columns", chance.choice([b"a", b"b"]))]
                given = [("op", b"insert"), *headers]
                producer.send(name, value, key=key, partition=partition, headers=given)
                last[key] = None if value is None else (partition, key, headers)
        return last

    def interrupted(batches):
        yield next(batches)
        batches.close()
        raise KeyboardInterrupt

    with Clients(cluster.bootstrap_servers, {}) as clients:

        def ends():
            return [end for _, end in sorted(clients.admin.list_offsets(name).items())]

        old, before = write(300, [0, 1]), ends()[:2]
        new, written = write(50, [0, 1, 2]), ends()
        shares = []
        with pytest.raises(KeyboardInterrupt):
            first = sweep.stale_rows(clients, name, before, lambda _: None)
            sweep.write_deletions(clients, interrupted(first))
        assert ends() != written
        sweep.write_deletions(clients, sweep.stale_rows(clients, name, before, shares.append))
        ranges = {(topic.name, at): range(written[at], end) for at, end in enumerate(ends())}
        with clients.consumer() as consumer:
            deletions = list(consumer.read(ranges))
    wanted = [row for key, row in old.items() if row and key is not None and key not in new]
    assert sorted((one.partition, one.key, one.headers) for one in deletions) == sorted(wanted)
    assert {one.value for one in deletions} == {None}
    assert shares == sorted(shares)
    assert 0.5 < shares[-1] < 1.001
