"""The report of a failed test does not mislead."""

from contextlib import suppress

from pabal.cluster._autopsy import autopsy


def test_markers_and_aborted_records_do_not_look_like_duplicates(pabal_cluster, pabal_topic):
    with pabal_cluster.producer(transactional_id=pabal_topic.name) as producer:
        for aborts in (False, True, False):
            with suppress(KeyError), producer.transaction():
                producer.send(pabal_topic.name, b"tea").result()
                if aborts:
                    raise KeyError
    pabal_cluster.wait_until(lambda: pabal_topic.offsets() == ((0, 6),))
    report = autopsy(pabal_cluster, [pabal_topic.name])
    assert "1 partition, 3 records, of which read_committed sees 2\n" in report


def test_the_requests_after_a_fault_are_shown_and_the_gap_is_marked(pabal_cluster, pabal_topic):
    pabal_cluster.fail("Produce", error="NotEnoughReplicas", times=1)
    with pabal_cluster.producer() as producer:
        for _ in range(40):
            producer.send(pabal_topic.name, b"tea").result()
    after_the_fault = autopsy(pabal_cluster).partition("(by a fault)\n")[2].splitlines()
    assert "-0@0," in after_the_fault[0]
    assert after_the_fault[8] == "  … 12 requests left out"
    assert "-0@20," in after_the_fault[9]
