"""A topic, a group or a broker can stand for its name. `spellings_test.py` has the addresses."""

import inspect
import re
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import polars as pl
import pytest

import pabal
from pabal.connect import JsonLinesSink, LinesSource
from pabal.streams import TestDriver
from repo.surface.signatures import entry_points, keywords

NAMES = {
    "topic": r"topics?|\w+_topic|dead_letters|only|exclude|inputs",
    "group": r"groups?|group_ids?",
    "broker": r"broker(s|_id)?|voter_id|replicas?|remove",
}
TYPES = {"topic": "TopicName", "group": "GroupName", "broker": "BrokerId"}
OTHER_MEANINGS = (
    r"(Cluster|\w*ClusterFactory.__call__) brokers|Applications.crash only",  # Counts.
    r"[Ss]pread (brokers|replicas)",  # Counts, and the figures of a plan.
    r"Topic.plot replicas|Lane.state_text replica",  # A switch, and a part of the picture.
    r"(Worker|Connectors) group",  # Of workers.
    r"Streams.apply inputs|examine topic",  # Rows.
    r"(\w*(Sink|Source)\.\w+|SerializationError|Examination|new_offsets) topic",  # pabal calls it.
)
ONLY_DECLARED = (
    r"(AsyncioClients|Applications?)\..*",  # They need an event loop or an application.
    r"\w+.(scan_polars|tail) group|TrialGroup group.*",  # They refuse a name, too.
    r"Spread.without broker",  # It needs a plan.
    r"Admin.\w+ replicas|Flow.to topics",  # See the test of nested objects.
)


def parameters() -> list[Any]:
    found = []
    for entry, known in keywords().items():
        for name, annotation in known.items():
            kinds = [kind for kind in NAMES if re.fullmatch(NAMES[kind], name)]
            kinds += [kind for kind in TYPES if TYPES[kind] in annotation]
            title = f"{entry.__qualname__} {name}"
            if kinds and not re.fullmatch("|".join(OTHER_MEANINGS), title):
                found.append(pytest.param(entry, name, kinds[0], id=title))
    return found


def is_called(case: Any) -> bool:
    entry = case.values[0]
    is_async = inspect.iscoroutinefunction(entry) or entry.__module__.endswith("aio")
    return not is_async and not re.fullmatch("|".join(ONLY_DECLARED), case.id)


def test_each_signature_declares_the_object() -> None:
    lacking = []
    for case in parameters():
        entry, name, kind = case.values
        accepted = rf"{kind.title()}(Name|Id|Handle|s)?\b|Patterns|Named"
        if not re.search(accepted, keywords()[entry][name]):
            lacking.append(case.id)
    assert len(parameters()) > 200
    assert lacking == []


class Scene(ExitStack):
    """A new cluster with a topic and a group, and whatever else a call needs."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        folder.mkdir()
        self.folder = folder
        self.cluster = self.new_cluster()
        self.broker = self.cluster.broker(0)
        self.topic = self.cluster.create_topic("dlq.orders")
        self.topic.write([{"cups": 2}], key="cups")
        self.group = self.cluster.group("kitchen")
        self.group.reset(self.topic, to="latest")

    def new_cluster(self) -> pabal.Cluster:
        return self.enter_context(pabal.Cluster(config={"offsets.topic.num.partitions": 1}))

    def owner(self, kind: str) -> object:
        cluster, enter = self.cluster, self.enter_context
        makers: dict[str, Callable[[], object]] = {
            "Admin": lambda: enter(cluster.admin()),
            "BaseCluster": lambda: cluster,
            "ConnectedCluster": lambda: enter(pabal.Cluster.connect(cluster)),
            "Consumer": lambda: enter(cluster.consumer(self.topic, group="cooks")),
            "Flow": lambda: cluster.streams("shop").stream("mails", str),
            "Link": self._link,
            "Partition": lambda: self.topic.partition(0),
            "Producer": lambda: enter(cluster.producer()),
            "Streams": lambda: cluster.streams("shop"),
            "TestDriver": self._driver,
            "Worker": cluster.worker,
        }
        return makers[kind]() if kind in makers else getattr(self, kind.lower())

    def _link(self) -> pabal.Link:
        link = self.new_cluster().link(self.cluster)
        link.wait_until_in_sync()
        return link

    def _driver(self) -> TestDriver:
        program = pabal.Streams("shop")
        program.stream(self.topic, str).to("copy")
        return TestDriver(program)

    def arguments(self, entry: Any) -> dict[str, Any]:
        """Those that a call needs besides the tested one."""
        required = {
            **dict.fromkeys(("name", "id", "user", "key", "group", "group_id"), "cooks"),
            **dict.fromkeys(("count", "records", "before", "duration"), 1),
            **{key: ["tea"] for key in ("keys", "values", "rows")},
            **dict.fromkeys(("total", "after", "partitions"), 2),
            **{key: [0] for key in ("one", "other")},
            **dict.fromkeys(("function", "do"), str),
            "cluster": self.cluster,
            "connector": JsonLinesSink(self.folder),
            "data": pl.DataFrame({"value": ["tea"]}),
            "directory_id": "A" * 21 + "Q",
            "endpoints": {"CONTROLLER": self.broker.controller_address},
            "error": "UnknownServerError",
            "offsets": {(self.topic, 0): 0},
            "operations": ["read"],
            "partition": 0,
            "path": self.folder / "saved",
            "record": pabal.Record("orders"),
            "request": "OffsetCommit",
            "resource": "topic",
            "to": "earliest",
            "topics": [self.topic.name],
        }
        declared = entry_points()[entry]
        given = {
            name: required[name]
            for name, one in declared.items()
            if name in required and one.default is one.empty
        }
        if "bootstrap_servers" in declared:
            given["bootstrap_servers"] = self.cluster
        if entry.__name__ in ("link", "create_link"):
            given["source"] = self.new_cluster()
        if "admin" in declared:
            given["admin"] = self.owner("Admin")
        if entry is pabal.restore:
            pabal.backup(self.cluster, given["path"])
            given["cluster"] = self.new_cluster()
        special = {
            "Admin.alter_configs": {"retention": "1d"},
            "Admin.delete_group_offsets": {"partitions": [(self.topic, 0)]},
            "Admin.elect_leaders": {"unclean": True, "partitions": [(self.topic, 0)]},
            "Cluster.delay": {"one": [0], "other": [0]},
            "Consumer.run": {"until_empty": True},
            "Group.wait_until_listening": {"timeout": 0},
            "Registry": {"port": 0},
            "Topic.assert_count": {"after": self.group},
            "Worker.check": {"topics": ["mails"]},
            "Worker.create": {"topics": ["mails"]},
            "advise": {"rate": 1, "keys": ["value"]},
        }
        return given | special.get(entry.__qualname__, {})

    def outcome(self, entry: Any, name: str, value: object) -> str:
        """The result or the error of a call, without ports, times and random ids."""
        declared = entry_points()[entry]
        starred = [one.name for one in declared.values() if one.kind is one.VAR_POSITIONAL]
        is_list = re.match(r"(\w+\(')?(Iterable|Sequence|Collection)", keywords()[entry][name])
        given = self.arguments(entry) | {name: [value] if is_list or name in starred else value}
        places = list(declared)[1 : list(declared).index(starred[0])] if starred else []
        values = [*map(given.pop, places), *(given.pop(starred[0], ()) if starred else ())]
        kind, _, method = entry.__qualname__.rpartition(".")
        function = getattr(self.owner(kind), method) if kind else entry
        try:
            result = function(*values, **given)
        except (pabal.errors.PabalError, ValueError, RuntimeError, TimeoutError) as error:
            result = error
        self.callback(getattr(result, "close", int))
        shown = repr(result.result() if hasattr(result, "result") else result)
        return re.sub(r"0x\w+|[\w-]{22}|\d[\d.]+", "", shown.replace(str(self.folder), ""))


@pytest.mark.exhaustive
@pytest.mark.parametrize(("entry", "name", "kind"), list(filter(is_called, parameters())))
def test_the_object_does_what_its_name_does(
    entry: Any, name: str, kind: str, tmp_path: Path
) -> None:
    with Scene(tmp_path / "1") as scene:
        plain = scene.topic.name if kind == "topic" else getattr(scene, kind).id
        expected = scene.outcome(entry, name, plain)
    with Scene(tmp_path / "2") as scene:
        assert scene.outcome(entry, name, getattr(scene, kind)) == expected


def test_objects_within_other_values(cluster: pabal.Cluster, tmp_path: Path) -> None:
    broker, group = cluster.broker(0), cluster.group("kitchen")
    with cluster.admin() as admin, cluster.worker() as worker:
        admin.create_topic("lines", replicas=[[broker]])
        topic = cluster.topic("lines")
        admin.create_partitions(topic, 2, replicas=[[broker]])
        admin.alter_partition_reassignments({(topic, 0): [broker]})
        assert admin.describe_configs("broker", broker) == admin.describe_configs("broker", 0)
        assert admin.describe_configs("group", group) == admin.describe_configs("group", group.id)
        (tmp_path / "lines").write_text("tea\n")
        worker.create("lines", LinesSource(tmp_path / "lines", topic))
        assert topic.wait_for(1).values == ["tea"]
    assert not cluster.balance(replication_factors={topic: 1}).moves
    rules = pabal._protocol.acls.rules("allow", "ann", "read", topic=topic, group=[group])
    assert [rule.name for rule in rules] == ["lines", "kitchen"]
    program = pabal.Streams("shop")
    program.stream("names", str).to(pabal.streams.col("value"), topics=[topic])
    assert program.apply(names=["lines"]) == {"lines": ["lines"]}


def test_an_object_among_patterns_matches_only_itself(cluster: pabal.Cluster) -> None:
    topics = [cluster.create_topic(name) for name in ("eu.big-orders", "eu-big-orders")]
    groups = [cluster.group(name) for name in ("a b|c+", "c")]
    topics[0].write(["tea"])
    for group in groups:
        group.reset(topics[0], to="latest")
    with pabal.Cluster() as tokyo:
        tokyo.link(cluster, topics=topics[0], groups=groups[0]).wait_until_in_sync()
        assert [*tokyo.topics(), *tokyo.groups()] == ["eu.big-orders", "a b|c+"]


@pytest.mark.parametrize(
    "call",
    [
        "pabal.Cluster(address)",
        "pabal.Topic('orders', address)",
        "pabal.Group('kitchen', address)",
        "pabal.Streams(address)",
        "pabal.Streams(cluster)",
        "pabal.Queue(cluster, address, group='cooks')",
        "pabal.search.Search(cluster, address)",
        "cluster.topic(address)",
        "cluster.consumer('orders', address)",
    ],
)
def test_an_address_in_place_of_a_name_is_refused(cluster: pabal.Cluster, call: str) -> None:
    errors = (TypeError, ValueError, pabal.errors.InvalidTopicError)
    with pytest.raises(errors, match=r"as bootstrap_servers|Cluster\.connect|invalid id"):
        exec(call, {"pabal": pabal, "cluster": cluster, "address": cluster.bootstrap_servers})


def test_a_group_may_be_named_like_an_address(
    cluster: pabal.Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    assert cluster.group("billing:2").id == "billing:2"
    assert not caplog.messages


def test_an_object_is_found_where_results_have_its_name() -> None:
    with pabal.Cluster() as seoul, pabal.Cluster() as tokyo, pabal.Cluster.connect(tokyo) as remote:
        for cluster in (seoul, remote):
            topic, group = cluster.create_topic("orders"), cluster.group("kitchen")
            topic.write(["tea"])
            assert group.reset(topic, to="latest")[topic, 0] == 1
            assert topic in cluster.topics()
            assert group in cluster.groups()
            assert topic.read()[0].topic == topic != "bills"
            assert topic.leader(0) in topic.partition(0).isr
            assert topic.partition(0).leader == cluster.broker(0) != 1
        assert len({seoul.broker(0), tokyo.broker(0), seoul.topic("orders"), topic}) == 4
