"""The pages of links, security, connectors, Streams programs and schemas."""

import json

import pabal
from pabal._health.findings import check_cluster
from pabal._http.server import HttpError, HttpServer, Route
from pabal.connect import ConfigError, Sink
from pabal.registry_client import RegistryClient
from pabal.streams import col
from python.console.viewer import Viewer, rows_of, text_of

READING = {
    *("ApiVersions", "Metadata", "FindCoordinator", "Fetch", "ListOffsets", "OffsetFetch"),
    *("ListGroups", "ListPartitionReassignments", "OffsetForLeaderEpoch"),
}


def assert_only_looked(cluster):
    names = {request.name for request in cluster.requests(client_id="viewer")}
    assert names
    assert {name for name in names - READING if "Describe" not in name} == set()


def panels_of(tree):
    return [text_of(panel) for panel in tree.iter("section")]


class Quiet(Sink):
    def write(self, records):
        pass


class Broken(Sink):
    def write(self, records):
        raise ConfigError("no column <b>")


def counting(name):
    program = pabal.Streams(name)
    program.stream("drinks", str).group_by("value").agg(cups=col("value").len()).table("cups")
    return program


def test_empty_pages_say_what_would_appear_and_create_nothing(cluster, viewer):
    for address, words in {
        "links": "pabal link create",
        "links/tokyo": "has no link tokyo",
        "security": "This cluster has no authorizer",
        "connectors": "pabal connect run",
        "connectors/shop/orders": "no connector orders in group shop",
        "streams": "pabal streams run",
        "streams/shop": "There is no program shop",
        "schemas": "--registry URL",
        "schemas/orders-value": "--registry URL",
    }.items():
        tree = viewer.page(f"#/{address}", until=words)
        assert not tree.findall(".//*[@class='notice bad']")
    assert cluster.topics() == {}
    assert_only_looked(cluster)


def test_security_lists_rules_users_and_quotas():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["alice"])) as cluster:
        cluster.allow("alice", "consume", topic="orders", group="<kitchen>")
        cluster.deny("alice", "write", topic="logs-", prefixed=True, host="192.0.2.7")
        with cluster.admin() as admin:
            admin.alter_quotas({"user": "alice", "client-id": None}, {"request_percentage": 12.25})
            admin.alter_quotas({"user": "bob"}, {"producer_byte_rate": 1_000_001})
        tree = Viewer(cluster.console()).page("#/security", until="1,000,001")
    assert rows_of(tree, "rules") == [
        ["User:alice", "allow", "group <kitchen>", "read", "anywhere"],
        ["User:alice", "deny", "topic prefix logs-", "write", "192.0.2.7"],
        ["User:alice", "allow", "topic orders", "describe, read", "anywhere"],
    ]
    assert ["alice", "SCRAM-SHA-256, SCRAM-SHA-512", "4,096"] in rows_of(tree, "users")
    assert rows_of(tree, "quotas") == [
        ["user alice, each client id (default)", "Request time", "12.25 %"],
        ["user bob", "Produce", "1,000,001 B/s"],
    ]


def test_a_missing_right_empties_one_panel():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["alice"])) as cluster:
        cluster.create_topic("drinks")
        counting("shop").start(cluster)
        cluster.worker().create("quiet", Quiet(), topics=["drinks"])
        cluster.allow("alice", "describe", cluster=True, topic="*")
        viewer = Viewer(cluster.console(user="alice"))
        rules, users, quotas = panels_of(viewer.page("#/security"))
        assert "User:alice" in rules
        assert "SCRAM-SHA-256" in users
        assert "not authorized for DESCRIBE_CONFIGS on the cluster" in quotas
        assert "not authorized" in text_of(viewer.page("#/links"))
        assert "connect-standalone-configs" in text_of(viewer.page("#/connectors", "authorized"))
        assert "shop may be a program" in text_of(viewer.page("#/streams", "authorized"))

        cluster.allow("alice", "read", topic="*")
        text = text_of(viewer.page("#/streams/shop", until="drinks-by-value"))
        assert "instances and lag are unknown: not authorized for DESCRIBE on group shop" in text
        assert "No instance is running" not in text
        tree = viewer.page("#/connectors/standalone/quiet", until="Tasks running")
        assert tree.find(".//button") is None
        assert "authorized" in viewer.site.act("pause_connector", {"name": "quiet"})["html"]


def test_a_link_shows_its_lag_and_never_a_false_zero(cluster, viewer):
    with pabal.Cluster() as source, source.producer() as producer:
        producer.send("orders", b"tea").result()
        link = cluster.link(source, topics="orders", name="tokyo")
        link.wait_until_in_sync()
        tree = viewer.page("#/links", until="copying")
        assert rows_of(tree, "links") == [
            ["tokyo", "copying", "0", "0 s", "1", source.bootstrap_servers]
        ]
        link.pause()
        producer.send_many("orders", [b"mate"] * 3).result()
        tree = viewer.page("#/links/tokyo", until="Records behind 3")
        [(partition, state, records, _, *ends)] = rows_of(tree, "partitions")
        assert (partition, state, records, ends) == ("orders-0", "paused", "3", ["1", "4"])
    tree = viewer.page("#/links", until="disconnected")
    assert rows_of(tree, "links")[0][2] == "at least 3"
    assert tree.find(".//*[@class='notice bad']") is not None
    assert_only_looked(cluster)


def test_connectors_of_all_groups_are_found_and_can_be_paused(cluster, viewer):
    with cluster.producer() as producer:
        producer.send("orders", b"tea").result()
    cluster.create_topic("connect-cluster-configs")
    worker = cluster.worker()
    worker.create("a/b ü", Quiet(), topics=["orders"])
    with cluster.worker(group="shop"):
        cluster.wait_until(lambda: "connect-shop-tasks" in cluster.topics())
    tree = viewer.page("#/connectors", until="running sink 1 of 1")
    assert "Worker group shop These workers have no connectors" in text_of(tree)
    assert "Apache Kafka Connect: connect-cluster-configs" in text_of(tree)
    address = tree.find(".//td/a").get("href")
    tree = viewer.page(address, until="Settings")
    assert_only_looked(cluster)

    assert "connectors.pause('a/b ü')" in viewer.press(tree, "Pause")["text"]
    assert worker.status("a/b ü").state == "PAUSED"
    viewer.press(viewer.page(address, until="Resume"), "Resume")
    assert worker.status("a/b ü").target == "RUNNING"
    read_only = Viewer(cluster.console(read_only=True)).page(address, until="Settings")
    assert read_only.find(".//button") is None


def test_a_failed_task_shows_in_the_list_with_its_trace_and_restarts(cluster, viewer):
    with cluster.producer() as producer:
        producer.send("orders", b"tea").result()
    cluster.worker().create("broken", Broken(), topics=["orders"], tasks=2)
    assert "broken : no column <b>" in text_of(viewer.page("#/connectors", until="failed"))
    overview = viewer.page("#/", until="Connector broken has failed: no column <b>.")
    (place,) = (one.get("href") for one in overview.iter("a") if one.text == "See connector")
    with cluster.admin() as admin:
        assert ("problem", "connector") in [one[:2] for one in check_cluster(admin, 10)]
    tree = viewer.page(place, until="Traceback")
    assert "task 0 of connector broken" in viewer.press(tree, "Restart task")["text"]
    assert "Restarted connector broken" in viewer.press(tree, "Restart")["text"]


def test_the_secrets_of_a_connector_stay_hidden_even_if_they_were_stored(cluster, viewer):
    settings = {"dsn": "postgresql://ann:s3cr3t@db/shop", "api_token": "sesame", "id": 2**63 - 1}
    own = {"type": "sink", "owner": None, "has_parts": False, "can_set_offsets": True, "topics": ""}
    entry = {"properties": settings, "pabal": {**own, "tasks": [{"part": {}, "slot": 0}]}}
    cluster.worker().close()
    with cluster.producer() as producer:
        producer.send("connect-standalone-configs", json.dumps(entry), key="connector-old").result()
    text = text_of(viewer.page("#/connectors/standalone/old", until="Settings"))
    assert "ann:[hidden]@db/shop api_token [hidden] id 9223372036854775807" in text
    assert "waits for a worker" in text


def test_programs_show_instances_lag_and_stores(cluster, viewer):
    with cluster.producer() as producer:
        producer.send("loyalty-program", b'{"points": 3}', key="ann").result()
        producer.send("drinks", b"tea").result()
        with counting("shop").start(cluster) as running:
            running.wait_until_caught_up()
            tree = viewer.page("#/streams", until="running 1 0")
            assert rows_of(tree, "programs") == [["shop", "running", "1", "0", "0 s"]]
            tree = viewer.page("#/streams/shop", until=running.url)
            assert "cups" in [row[0] for row in rows_of(tree, "stores")]
            assert len(rows_of(tree, "instances")) == 1
            assert all(one.get("href").startswith("#/") for one in tree.iter("a"))
        producer.send_many("drinks", [b"mate"] * 2).result()
    viewer.page("#/streams", until="shop stopped 0 2")
    viewer.page("#/streams/loyalty", until="There is no program loyalty")
    assert_only_looked(cluster)


def test_subjects_show_versions_text_and_references(cluster):
    registry = RegistryClient(cluster.registry().url)
    field = {"name": "id", "type": "long", "default": 2**63 - 1}
    for fields in ([], [field], [field, {**field, "name": "cups"}]):
        registry.register("orders-value", {"type": "record", "name": "Order", "fields": fields})
    registry.request("DELETE", "/subjects/orders-value/versions/1")
    registry.request("PUT", "/config/orders-value", {"compatibility": "FULL_TRANSITIVE"})
    registry.register("shop/a b.proto", "message A {}", schema_type="PROTOBUF")
    imports = {"a.proto": ("shop/a b.proto", 1)}
    registry.register("b", 'import "a.proto";', schema_type="PROTOBUF", references=imports)
    viewer = Viewer(cluster.console(registry=registry))

    assert rows_of(viewer.page("#/schemas"), "subjects")[1] == ["orders-value", "Avro", "3", "3"]
    text = text_of(viewer.page("#/schemas/orders-value"))
    assert "Versions 2 3 Compatibility FULL_TRANSITIVE" in text
    assert '"cups"' in text
    text = text_of(viewer.page("#/schemas/orders-value?version=2"))
    assert "9223372036854775807" in text
    assert '"cups"' not in text
    assert "has no version 1" in text_of(viewer.page("#/schemas/orders-value?version=1"))
    assert "not found" in text_of(viewer.page("#/schemas/nothing"))
    reference = viewer.page("#/schemas/b").find(".//dd/a").get("href")
    text = text_of(viewer.page(reference))
    assert "message A" in text
    assert "BACKWARD" in text


def test_a_registry_with_fewer_routes_or_none_is_explained(cluster):
    def refuse(request, subject):
        raise HttpError(404, "no subject-level compatibility")

    routes = [
        Route("GET", "/subjects", lambda request: ["orders"]),
        Route("GET", "/schemas", lambda request: {"artifacts": []}),
        Route("GET", "/subjects/orders/versions", lambda request: [1]),
        Route("GET", "/subjects/orders/versions/1", lambda request: {"schema": '"int"'}),
        Route("GET", "/config/{subject}", refuse),
        Route("GET", "/config", lambda request: {"compatibilityLevel": "NONE"}),
    ]
    with HttpServer(routes) as server:
        viewer = Viewer(cluster.console(registry=server.url.replace("//", "//ann:s3cr3t@")))
        tree = viewer.page("#/schemas", until="on each subject's page only")
        assert rows_of(tree, "subjects")[0][0] == "orders"
        assert "New versions are not checked" in text_of(viewer.page("#/schemas/orders"))
    tree = viewer.page("#/schemas", until="cannot use the schema registry")
    assert "s3cr3t" not in text_of(tree)
