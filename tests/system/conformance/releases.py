"""The releases of Apache Kafka that ``like_kafka`` imitates, and the requests that compare them."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from pabal._protocol.record_layouts import APIS
from pabal.config import BROKER, GROUP, TOPIC
from support.batches import record_batch
from support.kafka import VERSION, KafkaNode, free_ports, with_listeners
from support.messages import API_NAMES
from support.propagation import await_applied
from support.wire import Closed, Plain, Wire
from support.wire_requests import settled
from system.conformance.answers import as_json
from system.conformance.scripts import Script
from system.passage.releases import Release

_PATCHES = f"3.3.2 3.4.1 3.5.2 3.6.2 3.7.2 3.8.1 3.9.2 4.0.2 4.1.2 4.2.2 4.3.2 {VERSION}"
# The real release that stands for each minor version.
RELEASES = {patch.rpartition(".")[0]: patch for patch in _PATCHES.split()}
RESOURCE_TYPES = {"topic": 2, "broker": 4, "client-metrics": 16, "group": 32}
# The settings of one broker, for Kafka and for its imitation.
SETTINGS = {
    "node.id": "1",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
}
TOPIC_NAME = "orders"
# The tests' Kafka gets values for the first two, and does not describe the others.
_NOT_COMPARED = {
    "broker.id",
    "log.cleaner.dedupe.buffer.size",
    "allow.everyone.if.no.acl.found",
    "share.coordinator.state.topic.prune.interval.ms",
    "unclean.leader.election.interval.ms",
}
_HOUR_MS = 3_600_000
_SOFTWARE = {"client_software_name": "conformance", "client_software_version": "1"}
_REQUIRED = {"group_id": "any", "transactional_id": "any", "acks": 1}
_TELEMETRY = {"get_telemetry_subscriptions", "push_telemetry"}  # Served, but not advertised.


@contextmanager
def real_broker(release: str) -> Iterator[int]:
    """Runs a new cluster of one node in KRaft mode, and yields its port."""
    port, controller_port = free_ports(2)
    properties = {
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{controller_port}",
        **with_listeners(SETTINGS, port, controller_port),
    }
    with KafkaNode(Release(RELEASES[release]), properties, heap="384m") as node:
        node.wait(port, 300)
        yield port


class Session:
    """A connection that sends each request in the highest version that the broker advertises."""

    def __init__(self, wire: Wire) -> None:
        self.wire = wire
        listed = wire.ask("api_versions", 0)["api_keys"]
        self.versions = {
            API_NAMES[api["api_key"]]: (api["min_version"], api["max_version"]) for api in listed
        }

    def ask(self, api: str, **fields: Plain) -> Plain:
        """Returns the response, once the coordinator is ready."""
        return settled(self.wire, api, self.versions[api][1], **fields)

    def features(self) -> Plain:
        """Returns the response to ApiVersions, which has the features."""
        return self.ask("api_versions", **_SOFTWARE)

    def create(self, name: str, settings: dict[str, str], *, validate_only: bool) -> Plain:
        """Returns the result of CreateTopics for one topic."""
        configs = [{"name": key, "value": value} for key, value in settings.items()]
        topic = {"name": name, "num_partitions": 1, "replication_factor": 1, "configs": configs}
        response = self.ask(
            "create_topics", topics=[topic], timeout=60_000, validate_only=validate_only
        )
        return response["topics"][0]

    def describe(self, kind: str, name: str) -> Plain:
        """Returns the result of DescribeConfigs for one resource."""
        resource = {"resource_type": RESOURCE_TYPES[kind], "resource_name": name}
        return self.ask("describe_configs", resources=[resource], include_synonyms=True)["results"][
            0
        ]

    def try_setting(self, api: str, kind: str, name: str, setting: str, value: str) -> str:
        """Returns the error that changing one setting would get."""
        resource = {
            "resource_type": RESOURCE_TYPES[kind],
            "resource_name": name,
            "configs": [{"name": setting, "value": value}],
        }
        response = self.ask(api, resources=[resource], validate_only=True)
        return str(response["responses"][0]["error_code"])


def answers_at(port: int, release: str, script: Script) -> dict[str, Plain]:
    """Returns a broker's answers, with labels that begin with the release and the script."""
    with Wire(port, timeout=120) as wire:
        prefix = f"{release} {script.__name__}"
        return as_json({f"{prefix}: {label}": answer for label, answer in script(wire)})


def release_answers(wire: Wire) -> Iterator[tuple[str, Plain]]:
    """Yields what depends on the release. Needs a broker that has not been used yet."""
    session = Session(wire)
    created = session.create(TOPIC_NAME, {}, validate_only=False)
    await_applied(wire)
    yield "settings of a new topic", _supported(created["configs"], TOPIC)
    yield from _requests(session)
    yield from _features(session)
    yield from _settings(session)
    yield from _groups(session)
    yield from _records(session)


def _requests(session: Session) -> Iterator[tuple[str, Plain]]:
    wire = session.wire
    yield "highest versions", {api: high for api, (_, high) in session.versions.items()}
    # Version 99, without a body. The response has the versions of ApiVersions itself.
    wire.send_frame(bytes.fromhex("0012 0063 00000000 0000 00"))
    yield "newer ApiVersions", wire.receive_frame().hex()
    answered = []
    for key, request, _ in APIS.values():
        api = API_NAMES[key]
        low, high = session.versions.get(api, (request.low, request.low - 1))
        if api in {"api_versions", *_TELEMETRY} or max(low, high + 1) > request.high:
            continue
        try:
            wire.ask(api, max(request.low, high + 1), **_REQUIRED)
            answered.append(api)
        except Closed:
            wire.reconnect()
    yield "newer requests that do not close the connection", answered


def _features(session: Session) -> Iterator[tuple[str, Plain]]:
    for version in range(3, session.versions["api_versions"][1] + 1):
        response = session.wire.ask("api_versions", version, **_SOFTWARE)
        for kind in ("supported_features", "finalized_features"):
            # The level of kraft.version depends on how the quorum was set up.
            found = {feature.pop("name"): list(feature.values()) for feature in response[kind]}
            if kind == "finalized_features":
                found.pop("kraft.version", None)
            yield f"{kind} v{version}", found
    [level] = (
        feature["max_version_level"]
        for feature in session.features()["finalized_features"]
        if feature["name"] == "metadata.version"
    )
    updates = [("metadata.version", level), ("metadata.version", level + 1), ("share.version", 2)]
    updates += [(f"{name}.version", 1) for name in ("group", "share", "streams")]
    updates += [("eligible.leader.replicas.version", 1), ("transaction.version", 2)]
    errors = {}
    for name, wanted in updates:
        update = {"feature": name, "max_version_level": wanted, "upgrade_type": 1}
        response = session.ask("update_features", feature_updates=[update], validate_only=True)
        results = [result["error_code"] for result in response.get("results", [])]
        errors[f"{name} {wanted - level if name == 'metadata.version' else wanted}"] = [
            response["error_code"],
            *results,
        ]
    yield "upgrades", errors


def _supported(described: list[Plain], supported: Plain) -> dict[str, Plain]:
    """The values and sources of the settings that have an effect in pabal."""
    return {
        entry["name"]: [entry["value"], entry["config_source"]]
        for entry in described
        if entry["name"] in supported
    }


def _settings(session: Session) -> Iterator[tuple[str, Plain]]:
    yield "topic settings", _supported(session.describe("topic", TOPIC_NAME)["configs"], TOPIC)
    broker = _supported(session.describe("broker", "1")["configs"], BROKER)
    # The others name files, listeners and classes, or are set for the size of the cluster.
    plain = {name for name, row in BROKER.items() if type(row.kafka_default) in (bool, int, float)}
    names = sorted((plain & broker.keys()) - SETTINGS.keys() - _NOT_COMPARED)
    names = [name for name in names if not name.startswith("pabal.")]
    yield "broker settings", {name: broker[name][0] for name in names}
    for kind in ("group", "client-metrics"):
        described = session.describe(kind, "any")
        settings = {
            name: value for name, (value, _) in _supported(described["configs"], GROUP).items()
        }
        yield f"{kind} settings", [described["error_code"], settings]

    created = {
        name: session.create("other", {name: _text(row.default)}, validate_only=True)["error_code"]
        for name, row in TOPIC.items()
    }
    yield "refused at creation", {name: code for name, code in created.items() if code != "none"}
    changes = [("topic", TOPIC_NAME, name, _text(row.default)) for name, row in TOPIC.items()]
    changes += [("group", "any", name, _text(row.kafka_default)) for name, row in GROUP.items()]
    changes += [("client-metrics", "any", "interval.ms", "1000")]
    changes += [("broker", "1", "min.insync.replicas", "1")]
    for api in ("alter_configs", "incremental_alter_configs"):
        errors = {
            f"{change[0]} {change[2]}": session.try_setting(api, *change) for change in changes
        }
        yield f"refused by {api}", {name: code for name, code in errors.items() if code != "none"}


def _text(value: object) -> str:
    if isinstance(value, list | tuple):
        return ",".join(value)
    return str(value).lower() if isinstance(value, bool) else str(value)


def _groups(session: Session) -> Iterator[tuple[str, Plain]]:
    session.ask("find_coordinator", key_type=0, coordinator_keys=["any"])
    join = {
        "member_id": "AAAAAAAAAAAAAAAAAAAAAQ",
        "rebalance_timeout": 60_000,
        "subscribed_topic_names": [TOPIC_NAME],
        "topic_partitions": [],
    }
    for kind in ("consumer", "share"):
        if (api := f"{kind}_group_heartbeat") in session.versions:
            yield api, session.ask(api, group_id=kind, **join)["error_code"]
    for kind in ("consumer", "share", "streams"):
        if (api := f"{kind}_group_describe") in session.versions:
            yield api, session.ask(api, group_ids=["missing"])["groups"][0]["error_code"]


def _records(session: Session) -> Iterator[tuple[str, Plain]]:
    def produced(timestamp: int) -> str:
        partition = {"index": 0, "records": record_batch([b"tea"], timestamp)}
        topics = [{"name": TOPIC_NAME, "partition_data": [partition]}]
        response = session.wire.ask("produce", 9, acks=1, timeout=60_000, topic_data=topics)
        return str(response["responses"][0]["partition_responses"][0]["error_code"])

    yield "a record from the future", produced(round(time.time() * 1000) + 2 * _HOUR_MS)
