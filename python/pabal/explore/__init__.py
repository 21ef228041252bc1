"""Shows what keys, partitioners and assignors do to a topic, as tables and plots.

`advise` recommends a key and a number of partitions for your data, and `examine` checks a topic.

Which partition does a key get, how evenly are keys distributed, which ones move when partitions are
added, how full are batches? These questions need no broker. `TrialGroup` shows rebalances on one.
`spread` follows the load from keys through partitions to consumers, brokers and racks.
`sketch` draws records in their partitions, and `Playground` adds sliders to that picture.

>>> from pabal import explore
>>> explore.partition_for("B6", partitions=6)
0
>>> explore.spread(["AA", "DL", "AA", "UA", "B6", "AA"], partitions=3).counts
(4, 1, 1)

The answers depend on the client. ``partitioner=`` takes the name of a client for its default, or
the value of librdkafka's setting ``partitioner``; `compare` shows where they disagree:

>>> explore.partition_for("B6", partitions=6, partitioner="confluent-kafka")
5

These are the partitioners. A *scattered* record gets a partition that does not depend on its key.

- ``"java"`` (the default), ``"pabal"``, ``"sticky"``, ``"kafka-python"``, ``"aiokafka"`` and
  ``"murmur2_random"`` hash with murmur2, and scatter the key None.
- ``"librdkafka"``, ``"confluent-kafka"`` and ``"consistent_random"`` hash with CRC-32, and scatter
  None and the empty key.
- ``"sarama"`` and ``"fnv1a_random"`` hash with FNV-1a, and scatter None.
- ``"murmur2"``, ``"consistent"`` and ``"fnv1a"`` hash None like the empty key.
- ``"random"`` and ``"round_robin"`` scatter all records.
"""

from typing import TYPE_CHECKING

from pabal._base.guesses import refuse_module_attribute
from pabal._client.partitioners import murmur2
from pabal.explore.advising.advice import Advice, advise
from pabal.explore.advising.results import Chart, HotKey, Measures, Option, Replay
from pabal.explore.batches import BatchFill, batch_fill
from pabal.explore.comparison import Comparison, compare
from pabal.explore.exercises import Verdict, check
from pabal.explore.live_topics import examine
from pabal.explore.plans import add_partitions, spread
from pabal.explore.sketches import sketch
from pabal.explore.sliders import Playground
from pabal.explore.trial_group import Ownership, Pause, TrialGroup
from pabal.partitioning.backlogs import Backlog
from pabal.partitioning.distribution import Spread
from pabal.partitioning.examination import Examination
from pabal.partitioning.growth import Growth
from pabal.partitioning.keys import partition_for, partitions_for
from pabal.partitioning.lanes import Lane, Replica
from pabal.partitioning.picture import Picture

__all__ = [
    "Advice",
    "Backlog",
    "BatchFill",
    "Chart",
    "Comparison",
    "Examination",
    "Growth",
    "HotKey",
    "Lane",
    "Measures",
    "Option",
    "Ownership",
    "Pause",
    "Picture",
    "Playground",
    "Replay",
    "Replica",
    "Spread",
    "TrialGroup",
    "Verdict",
    "add_partitions",
    "advise",
    "batch_fill",
    "check",
    "compare",
    "examine",
    "murmur2",
    "partition_for",
    "partitions_for",
    "sketch",
    "spread",
]

if not TYPE_CHECKING:  # Type checkers would accept every name.

    def __getattr__(name: str) -> object:
        refuse_module_attribute(__name__, __all__, name)
