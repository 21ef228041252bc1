"""Each setting and feature that a broker accepts is either read or declared as ignored.

The source shows this for all of them. Those that a few writes can show are also tried on a broker.
"""

import random
import re
import time
import uuid
from pathlib import Path

import pytest

import pabal
from pabal.config import BROKER, GROUP, TOPIC
from pabal.data_files import read_batches
from pabal.errors import InvalidConfigError, KafkaError

CORE = Path(__file__).parents[3] / "cpp"
NOT_OF_THE_SERVER = {"application", "bindings", "client", "sim"}
# The server puts these names together. The group is the part that its source has to contain.
COMPOSED = (
    r"(?:offsets\.topic|transaction\.state\.log|share\.coordinator\.state\.topic)\.(.*)",
    r"(?:group\.share\.m(?:in|ax)|share)\.(.*)",
    r"ssl\.(?:key|trust)store\.(.*)",
    r"sasl\.oauthbearer\.(allow\.unverified\.|expected\.)(?:audience|issuer)",
    r"sasl\.oauthbearer\.(.*)",
)
# A call of a function that returns the value of a setting. The group is its arguments.
READ = re.compile(
    r"\b(?:(?:broker_|group_|topic_)?(?:boolean|integer|list|number|text|value)"
    r"|bounded|duration|either|(?:group|id)_setting|(?:own|shared)_limit|period_ms|small"
    r"|(?:files|own)\.find)\(((?:[^()]|\([^()]*\))*)\)"
)
# A variable, or a function of one statement, and the expression that it stands for.
DEFINITION = re.compile(r"(?:string|string_view|char\*) (\w+)(?: =|\([^()]*\) \{\s+return)([^;]*);")
# The first allows only its default, and workers of queues read the second.
NOT_FOR_THE_SERVER = {"preallocate", "pabal.queue.defaults"}
THROTTLES = (
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
)
# A topic's setting, a value, and what that changes in the result of `written`.
EFFECTS = [
    ("cleanup.policy", "compact", {"error": "InvalidRecordError"}),
    ("compression.type", "zstd", {"codec": "zstd"}),
    ("max.decompressed.message.bytes", 1000, {"error": "InvalidRecordError"}),
    ("max.message.bytes", 100, {"error": "MessageTooLargeError"}),
    ("message.timestamp.after.max.ms", 1000, {"error": "InvalidTimestampError"}),
    ("message.timestamp.before.max.ms", 1000, {"error": "InvalidTimestampError"}),
    ("message.timestamp.type", "LogAppendTime", {"log_append_time": True}),
    ("segment.bytes", 1 << 20, {"segments": 2}),
    ("segment.ms", 60_000, {"segments": 2}),
]


@pytest.fixture(scope="module")
def sources():
    """The text of each source file of the server, without comments."""
    return {
        path: re.sub(r"(?<!\S)//.*", "", path.read_text(encoding="utf-8"))
        for path in CORE.rglob("*")
        if path.suffix in (".cc", ".h") and path.relative_to(CORE).parts[0] not in NOT_OF_THE_SERVER
    }


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as made:
        yield made


@pytest.fixture(scope="module")
def admin(cluster):
    with cluster.admin() as made:
        yield made


def names_read_in(source, shared=()):
    """The names that reach a `READ`, directly or through a definition of the file or a header."""
    arguments = " ".join(READ.findall(source))
    used = set(re.findall(r"\w+", re.sub(r'".*?"', "", arguments)))
    defined = [text for name, text in [*DEFINITION.findall(source), *shared] if name in used]
    return set(re.findall(r'"\.?([\w.]+)"', " ".join([arguments, *defined])))


def written(cluster, config):
    """Writes two large records without keys, 40 minutes apart, and describes the outcome."""
    topic = cluster.create_topic(uuid.uuid4().hex, partitions=1, config=config)
    value = random.Random(0).randbytes(600_000)
    try:
        with cluster.producer(compression_type="lz4") as producer:
            for minutes in (-20, 20):
                timestamp = int((time.time() + 60 * minutes) * 1000)
                producer.send(topic, value, timestamp=timestamp).result()
    except KafkaError as error:
        return {"error": type(error).__name__}
    segments = sorted(cluster.broker(0).directory.rglob(f"{topic.name}-0/*.log"))
    batch, *_ = read_batches(segments[0])
    return {
        "segments": len(segments),
        "codec": batch.codec,
        "log_append_time": batch.log_append_time,
    }


@pytest.mark.parametrize(("name", "value", "effect"), EFFECTS, ids=[row[0] for row in EFFECTS])
def test_a_setting_changes_what_a_write_does(cluster, name, value, effect):
    assert written(cluster, {name: value}).items() - written(cluster, {}).items() == effect.items()


def test_a_name_that_is_only_quoted_is_not_read():
    source = """
        constexpr std::string_view used = "by.constant";
        constexpr std::string_view unused = "only.defined";
        for (auto name : {"only.listed"}) set("only.written", config.integer(used));
        if (name == "only.compared") return view.topic_list(topic(), "by.literal");
    """
    assert names_read_in(source) == {"by.constant", "by.literal"}


def test_the_server_reads_every_setting_that_is_not_declared_as_ignored(sources):
    table = (CORE / "schema/configs.table").read_text(encoding="utf-8")
    fallbacks = " ".join(re.findall(r"^(?:topic|group) .*  from (.*)", table, re.MULTILINE))
    named = set(re.findall(r"[\w.]+", fallbacks))
    shared = DEFINITION.findall("".join(sources[path] for path in sources if path.suffix == ".h"))
    for source in sources.values():
        named |= names_read_in(source, shared)

    def is_read(name):
        parts = [found[1] for pattern in COMPOSED if (found := re.fullmatch(pattern, name))]
        return not named.isdisjoint([name, *parts])

    assert {name for name in BROKER | GROUP | TOPIC if not is_read(name)} == NOT_FOR_THE_SERVER


def test_the_server_reads_the_level_of_every_feature(sources, admin):
    source = "".join(sources.values())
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


def test_warm_up_tasks_are_refused_and_their_tuning_is_accepted(admin):
    with pytest.raises(InvalidConfigError, match="can only be 0"):
        admin.alter_configs("group", "g", {"streams.num.warmup.replicas": 2})
    tuning = {"streams.acceptable.recovery.lag": 2, "streams.task.offset.interval.ms": 2}
    admin.alter_configs("group", "g", tuning | {"streams.num.warmup.replicas": 0})
