"""A button does what it says or refuses, and the overview shows what has failed."""

import base64
import json

import pytest

import pabal
from pabal._cli.cli import main
from pabal._console.page_request import address
from pabal._health.findings import check_cluster
from pabal._http.server import HttpError, HttpServer, Route
from pabal.connect import ConfigError, ConnectorFailed, Connectors, Sink
from pabal.schemas import AvroSerializer
from pabal.serializers import integer_serializer
from pabal.streams import StreamsError
from python.console.viewer import RefusedError, Viewer, rows_of, text_of


class Quiet(Sink):
    def write(self, records):
        pass


class Picky(Sink):
    """It fails while `error` is set."""

    error = None

    def write(self, records):
        if Picky.error:
            raise Picky.error


def buttons(tree):
    forms = (form for form in tree.iter("form") if form.get("data-action"))
    return {text_of(one) for form in forms for one in form.iter("button")}


def link_to(tree, text):
    return next(one.get("href") for one in tree.iter("a") if one.text == text)


def listed(viewer, topic):
    return viewer.page(address("topics", topic, "records"), until="Export decoded")


def findings(cluster):
    with cluster.admin() as admin:
        return {one.check: one.severity for one in check_cluster(admin, 10)}


@pytest.fixture
def orders(cluster):
    topic = cluster.create_topic("orders")
    topic.write([{"cups": 1}, {"cups": 0}])
    return topic


def test_the_group_of_a_sink_is_neither_reset_nor_deleted(cluster, viewer, orders):
    worker = cluster.worker()
    worker.create("copy", Quiet(), topics=["orders"])
    worker.wait_until_caught_up()
    for page in ("groups/connect-copy", "groups/connect-copy/reset?to=earliest"):
        assert not buttons(viewer.page(page, until="pabal connect offsets copy"))
    plan = json.dumps([["orders", 0, 2, 0]])
    for action, fields in {
        "reset_group": {"plan": plan},
        "delete_group": {"confirm": "connect-copy"},
    }.items():
        answer = viewer.site.act(action, {"group": "connect-copy", **fields})
        assert not answer["ok"]
        assert "the connector copy manages the offsets" in answer["html"]
    worker.delete("copy")  # A new sink of this name would ignore the reset too.
    with pytest.raises(RefusedError, match="a connector has committed"):
        viewer.press(
            viewer.page("groups/connect-copy/reset?to=0", "Reset to"), "Reset to these offsets"
        )
    viewer.press(
        viewer.page("groups/connect-copy", "Delete"), "Delete group", confirm="connect-copy"
    )


@pytest.mark.parametrize("group", [None, "shop"])
def test_a_failure_outlasts_its_worker(cluster, viewer, orders, group, monkeypatch, capsys):
    monkeypatch.setattr(Picky, "error", ConfigError("no column cups"))
    page = address("connectors", group or "standalone", "copy")
    with cluster.worker(group=group) as worker:
        worker.create("copy", Picky(), topics=["orders"])
        with pytest.raises(ConnectorFailed):
            worker.wait_until_caught_up()
        while_running = viewer.page(page, until="Restart")
    viewer.page("#/", until="has failed: no column cups. Remove the cause; start its worker again")
    assert "Restart" not in buttons(viewer.page(page, until="Its worker has ended"))
    with pytest.raises(RefusedError, match="nothing was restarted: no worker runs"):
        viewer.press(while_running, "Restart")
    named = ["-g", group] if group else []
    assert main(["connect", "describe", "copy", *named, "-b", cluster.bootstrap_servers]) == 0
    assert "last error: no column cups" in capsys.readouterr().out

    monkeypatch.setattr(Picky, "error", None)
    with cluster.worker(group=group) as worker:
        worker.create("copy", Picky(), topics=["orders"])
        worker.wait_until_caught_up()
    with Connectors(cluster, group=group) as connectors:
        status = connectors.status("copy")
    assert (status.state, status.error) == ("UNASSIGNED", None)


@pytest.mark.parametrize("error", [ConfigError("no column"), OSError("no route")])
def test_a_connector_that_was_failing_can_be_stopped_without_a_worker(
    cluster, viewer, orders, error, monkeypatch
):
    monkeypatch.setattr(Picky, "error", error)
    with cluster.worker() as worker:
        worker.create("copy", Picky(), topics=["orders"])
        cluster.wait_until(lambda: worker.status("copy").error)
    viewer.page("#/", until=str(error))
    with Connectors(cluster) as connectors:
        connectors.stop("copy")
        connectors.reset_offsets("copy")
    answer = viewer.press(viewer.page("connectors/standalone/copy", "Resume"), "Resume")
    assert "goes on when a worker runs it" in answer["text"]
    assert 'class="warn"' in answer["html"]


def test_a_failed_program_is_shown_until_it_starts_again(cluster, viewer, orders):
    def program(share):
        made = pabal.Streams("shop", bootstrap_servers=cluster, dead_letters=False)
        made.stream("orders").map(share, returns=dict).to("shares")
        return made

    failing = program(lambda order: {"share": 1 / order["cups"]})
    with pytest.raises(StreamsError):
        failing.run(cluster, until="end")
    overview = viewer.page("#/", until="Program shop has failed")
    assert "division by zero" in text_of(viewer.page(link_to(overview, "See program"), "failed"))
    viewer.page("#/streams", until=lambda tree: rows_of(tree, "programs")[0][1] == "failed")
    assert findings(cluster)["program"] == "problem"
    program(lambda order: {"share": 0.5}).run(cluster, until="end")
    viewer.page("#/streams", until="shop stopped")
    assert "program" not in findings(cluster)


def test_dead_letters_are_shown_until_they_are_sent_back(cluster, viewer, orders):
    with cluster.queue("orders", group="cooks") as queue:
        queue.run(lambda job: job.reject("no milk"), until_empty=True)
    overview = viewer.page("#/", until="Topic dlq.cooks has 2 dead letters of group cooks.")
    assert findings(cluster)["dead-letters"] == "warning"
    viewer.page("#/groups", until="2 dead letters")
    place = link_to(viewer.page("#/groups/cooks", until="2 dead letters"), "See dead letters")
    assert (
        place == link_to(overview, "See dead letters") == address("topics", "dlq.cooks", "records")
    )

    letter = viewer.page(f"{place}/0/0", until="run pabal group redrive cooks")
    assert "Send again" not in buttons(letter)
    fields = {"topic": "dlq.cooks", "partition": "0", "offset": "0"}
    assert "nothing was sent" in viewer.site.act("resend_record", fields)["html"]
    viewer.press(letter, "Send", value='{"cups": 7}')
    (edited,) = orders.search("cups == 7")
    assert not [name for name, _ in edited.headers if name.startswith("__dlq")]

    assert cluster.group("cooks").redrive() == 2
    viewer.page("#/", until=lambda tree: "dead letter" not in text_of(tree))
    assert "dead-letters" not in findings(cluster)


@pytest.mark.parametrize("status", [None, 503, 401, 404])
def test_no_export_is_decoded_without_the_registry(cluster, status):
    def refuse(request, **_):
        raise HttpError(status, "not now")

    with cluster.registry() as registry, cluster.producer() as producer:
        producer.send("cups", AvroSerializer("long", registry=registry.url, subject="a")(7))
    with HttpServer([Route("GET", "/schemas/ids/{number}", refuse)]) as server:
        viewer = Viewer(cluster.console(registry=status and server.url))
        page = listed(viewer, "cups")
        with pytest.raises(RefusedError, match="nothing was exported"):
            viewer.press(page, "Export decoded")
        assert viewer.press(page, "Export")["file"] == "cups.jsonl"


def test_an_export_keeps_the_types_of_keys(cluster, viewer):
    texts = ["12e4567", "1234", "true", "null", "ann"]
    with cluster.producer() as producer:
        keys = [*texts, '{"id": 1}', integer_serializer(42), None]
        producer.send_many("keys", ["x"] * len(keys), keys=keys)
    lines = base64.b64decode(viewer.press(listed(viewer, "keys"), "Export decoded")["base64"])
    assert [json.loads(line)["key"] for line in lines.splitlines()] == [*texts, {"id": 1}, 42, None]


def test_a_user_sees_the_buttons_of_their_rights():
    pages = [
        *("", "topics", "topics/orders", "topics/orders/records", "topics/orders/records/0/0"),
        *("topics/orders/settings?edit=retention.ms", "brokers/0?edit=log.retention.ms"),
        *("groups/billing", "groups/billing/reset?to=earliest", "groups/cooks/reset?to=earliest"),
        "connectors/standalone/copy",
    ]
    security = pabal.Security(tls=False, users=["ann", "root"], super_users=["root"])
    with pabal.Cluster(security=security) as cluster:
        cluster.create_topic("orders").write(["tea"])
        cluster.group("billing").reset("orders", to="latest")
        cluster.group("cooks").reset("orders", to="latest", share=True)
        cluster.worker().create("copy", Quiet(), topics=["orders"])
        cluster.allow("ann", "read", "describe_configs", topic="*")
        cluster.allow("ann", "describe", group="*")
        cluster.allow("ann", "describe", "describe_configs", cluster=True)

        def seen(user):
            with cluster.console(user=user) as console:
                viewer = Viewer(console)
                labels = {label for page in pages for label in buttons(viewer.page(page))}
            return labels - {"Export", "Export decoded", "Download", "Stop"}

        assert seen("ann") == set()
        cluster.allow("ann", "write", "alter", topic="orders")
        cluster.allow("ann", "read", group="cooks")
        allowed = {"Send", "Send again", "Add partitions", "Reset to these offsets"}
        assert seen("ann") == allowed
        others = {"Kill", "Advance", "Create", "Empty", "Delete", "Delete group", "Save", "Restart"}
        assert seen("root") > allowed | others
