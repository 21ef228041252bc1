"""The counting of markers, against a model in which each marker knows its transaction."""

from collections import defaultdict
from random import Random

import pytest

from pabal import TopicPartition
from pabal.admin._backups.markers import Ending, MiscountError, Sample, count_included

LOG = TopicPartition("states", 0)
PARTITIONS = [TopicPartition("orders", index) for index in range(3)]


class Model:
    def __init__(self, seed):
        self.random = Random(seed)
        self.ends = dict.fromkeys([LOG, *PARTITIONS], 0)
        self.endings, self.markers = [], []
        self.producers = [self.transact(producer_id) for producer_id in range(3)]

    def append(self, partition):
        self.ends[partition] += 1
        return self.ends[partition] - 1

    def transact(self, producer_id):
        while True:
            written = self.random.sample(PARTITIONS, self.random.randint(1, 3))
            ending = Ending(producer_id, written, LOG, self.append(LOG))
            yield self.endings.append(ending)
            for partition in written:
                yield self.markers.append((ending, partition, self.append(partition)))
            ending.completed = self.append(LOG)
            yield

    def read(self, partitions):
        """The producers go on between any two readings."""
        found = {}
        for partition in partitions:
            for _ in range(self.random.choice([0, 1, 3, 20])):
                next(self.random.choice(self.producers))
            found[partition] = self.ends[partition]
        return found


def test_exactly_the_markers_of_transactions_before_the_cut_are_counted():
    for seed in range(100):
        model, samples, counts = Model(seed), [], None
        while counts is None:
            assert len(samples) < 200, seed
            samples.append(Sample(model.read([LOG]), model.read(PARTITIONS), model.read([LOG])))
            seen = defaultdict(list)
            for ending, partition, offset in model.markers:
                if samples[0].ends[partition] <= offset < samples[-1].ends[partition]:
                    seen[ending.producer_id, partition].append(offset)
            counts = count_included(model.endings, seen, samples)
        for ending, partition, offset in model.markers:
            writer = ending.producer_id, partition
            kept = offset < samples[0].ends[partition] or offset in seen[writer][: counts[writer]]
            assert kept == (ending.prepared < samples[0].after[LOG]), seed


def test_a_repeated_marker_is_noticed():
    orders = PARTITIONS[0]
    samples = [Sample({LOG: 0}, {orders: 0}, {LOG: 1}), Sample({LOG: 2}, {orders: 2}, {LOG: 2})]
    with pytest.raises(MiscountError):
        count_included([Ending(7, [orders], LOG, 0, 1)], {(7, orders): [0, 1]}, samples)
