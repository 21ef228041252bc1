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
from pabal._client.producing.partitioners import murmur2
from pabal._partitioning.backlogs import Backlog
from pabal._partitioning.distribution import Spread
from pabal._partitioning.examination import Examination
from pabal._partitioning.growth import Growth
from pabal._partitioning.keys import partition_for, partitions_for
from pabal._partitioning.lanes import Lane, Replica
from pabal._partitioning.picture import Picture
from pabal.explore._advising.advice import Advice, advise
from pabal.explore._advising.results import Chart, HotKey, Measures, Option, Replay
from pabal.explore._batches import BatchFill, batch_fill
from pabal.explore._comparison import Comparison, compare
from pabal.explore._exercises import Verdict, check
from pabal.explore._live_topics import examine
from pabal.explore._plans import add_partitions, spread
from pabal.explore._sketches import sketch
from pabal.explore._sliders import Playground
from pabal.explore._trial_group import Ownership, Pause, TrialGroup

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
