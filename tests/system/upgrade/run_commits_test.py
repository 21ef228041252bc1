"""Checks that the metadata which ``Consumer.run`` has stored in commits can be read."""

from pabal._client.consuming.finished_ahead import FinishedRanges

FORMAT_1 = "pabal.run/1 100 q1Sh-9_ISia_zwGINzRvyQ 3 1798761600000 BCEof"


def test_the_finished_offsets_of_format_1():
    finished = FinishedRanges.parse(100, FORMAT_1)
    assert finished.stamp == ("q1Sh-9_ISia_zwGINzRvyQ", 3, 1798761600000)
    assert finished.ranges == [range(101, 103), range(107, 1107)]
