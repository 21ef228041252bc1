"""A new topic setting has joined each list that names settings one by one."""

import re
from pathlib import Path

import pabal
from pabal._testing.topics import _ACCEPTING, _TIMESTAMP_LIMITS
from pabal.config import TOPIC

TOPIC_PLAN = Path(__file__).parents[3] / "cpp/links/topic_plan.cc"

# The settings that can make a broker refuse a record, or give it another timestamp.
ADMISSION = {
    "cleanup.policy",
    "max.decompressed.message.bytes",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
}
# The other settings that decide what a log holds, and for how long.
CONTENT = {
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "segment.ms",
}
NEITHER = re.compile(
    r"compression\.\w+\.level|segment\.(bytes|jitter\.ms|index\.bytes)|index\.interval\.bytes"
    r"|flush\.(messages|ms)|file\.delete\.delay\.ms|preallocate|min\.insync\.replicas"
    r"|unclean\.leader\.election\.enable|\w+\.replication\.throttled\.replicas"
    r"|errors\.deadletterqueue\.group\.enable|pabal\.link(\..+)?"
)


def test_each_topic_setting_is_sorted_into_a_list_of_this_file():
    assert {name for name in TOPIC if not NEITHER.fullmatch(name)} == ADMISSION | CONTENT


def test_a_link_copies_the_settings_that_decide_what_a_log_holds():
    source = TOPIC_PLAN.read_text(encoding="utf-8")
    (listed,) = re.findall(r"content_settings\[\] = \{(.*?)\}", source, re.DOTALL)
    assert set(re.findall(r'"(.*?)"', listed)) == ADMISSION | CONTENT


def test_the_plugin_lifts_each_limit_while_it_restores_records():
    lifted = {*_ACCEPTING, *_TIMESTAMP_LIMITS}
    # The plugin sends uncompressed records, and a compacted topic holds none without a key.
    assert ADMISSION - lifted == {"max.decompressed.message.bytes", "cleanup.policy"}


def test_the_imitation_of_the_newest_kafka_has_every_topic_setting():
    """Otherwise, see `KafkaRelease::has_setting`."""
    with pabal.Cluster() as own, pabal.Cluster(like_kafka="4.4") as imitation:
        settings = [set(cluster.create_topic("orders").config) for cluster in (own, imitation)]
    assert settings[0] == settings[1] >= ADMISSION | CONTENT
