"""Each setting and feature that a broker accepts is either read or declared as ignored."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import pabal
from pabal.config import BROKER, GROUP, TOPIC
from pabal.errors import InvalidConfigError

CORE = Path(__file__).parents[2] / "cpp"
NOT_OF_THE_SERVER = {"application", "bindings", "client", "sim"}
# The server puts these names together. The group is the part that its source has to contain.
COMPOSED = (
    r"(?:offsets\.topic|transaction\.state\.log|share\.coordinator\.state\.topic)\.(.*)",
    r"(?:group\.share\.m(?:in|ax)|share)\.(.*)",
    r"ssl\.(?:key|trust)store\.(type|password)",
    r"sasl\.oauthbearer\.(allow\.unverified\.|expected\.)(?:audience|issuer)",
    r"sasl\.oauthbearer\.(.*)",
)
# The first allows only its default, and workers of queues read the second.
NOT_FOR_THE_SERVER = {"preallocate", "pabal.queue.defaults"}
THROTTLES = (
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
)


@pytest.fixture(scope="module")
def source():
    return "".join(
        path.read_text(encoding="utf-8")
        for path in CORE.rglob("*")
        if path.suffix in (".cc", ".h") and path.relative_to(CORE).parts[0] not in NOT_OF_THE_SERVER
    )


@pytest.fixture(scope="module")
def admin():
    with pabal.Cluster() as cluster, cluster.admin() as made:
        yield made


def test_the_server_reads_every_setting_that_is_not_declared_as_ignored(source):
    table = (CORE / "schema/configs.table").read_text(encoding="utf-8")
    fallbacks = " ".join(re.findall(r"^(?:topic|group) .*  from (.*)", table, re.MULTILINE))
    named = {*re.findall(r'"\.?([\w.]+)"', source), *re.findall(r"[\w.]+", fallbacks)}

    def is_read(name):
        parts = [found[1] for pattern in COMPOSED if (found := re.fullmatch(pattern, name))]
        return not named.isdisjoint([name, *parts])

    assert {name for name in BROKER | GROUP | TOPIC if not is_read(name)} == NOT_FOR_THE_SERVER


def test_the_server_reads_the_level_of_every_feature(source, admin):
    constants = dict(re.findall(r'(\w+_feature) = "([\w.]+)"', source))
    arguments = re.findall(r'\bfeature\((?:metadata::|")?([\w.]+)"?\)', source)
    unread = set(admin.describe_features().supported) - {constants.get(x, x) for x in arguments}
    assert unread == {"kraft.version"}  # The quorum has its level, instead of the image.


@pytest.mark.parametrize("name", THROTTLES)
def test_a_throttle_is_listed_only_while_it_is_set(admin, name):
    admin.alter_configs("broker", 0, {name: 1000})
    assert admin.describe_configs("broker", 0)[name].value == "1000"
    admin.alter_configs("broker", 0, {name: None})
    assert name not in admin.describe_configs("broker", 0)


@pytest.mark.parametrize(
    "name", ["acceptable.recovery.lag", "num.warmup.replicas", "task.offset.interval.ms"]
)
def test_the_settings_of_warm_up_tasks_are_known_as_unsupported(admin, name):
    with pytest.raises(InvalidConfigError, match="exists in Kafka"):
        admin.alter_configs("group", "g", {f"streams.{name}": 2})
