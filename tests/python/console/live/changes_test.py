"""The news of the live page, for readings that a race has torn."""

from dataclasses import replace
from itertools import accumulate, pairwise

from pabal._console.live.changes import changes
from pabal._console.live.scene import Scene, last_seen
from pabal._partitioning.lanes import Replica


def test_a_log_that_is_cut_during_a_reading_is_reported_once():
    whole = Replica(1, False, False, start=0, end=1, timestamps={0: 1000})
    torn = replace(whole, timestamps={})
    cut = replace(torn, end=0)
    replicas = accumulate([whole, torn, cut, cut], last_seen)
    scenes = [Scene({}, (), {}, {(1, 0): replica}, (), ()) for replica in replicas]
    assert [text for pair in pairwise(scenes) for _, text in changes(*pair)] == [
        "Broker 1 has dropped 1 record of partition 0 that the leader does not have."
    ]
