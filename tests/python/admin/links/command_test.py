"""``pabal link``."""

import json

import pabal
from pabal._cli.cli import main
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import send, values


def test_there_and_back(run, seoul, tokyo, tmp_path):
    send(seoul, "tea")
    run(tokyo, f"create seoul --source {seoul.bootstrap_servers} --topics ord.* --groups .*")
    assert run(tokyo, "wait seoul") == "link seoul is in sync\n"
    assert run(tokyo, "list").split()[5:8] == ["seoul", seoul.bootstrap_servers, "copying"]
    run(tokyo, "pause seoul")
    send(seoul, "lost")
    assert json.loads(run(tokyo, "describe seoul --json"))["lag"]["records"] == 1
    assert "would take writes here; missing: 1 record" in run(tokyo, "fail-over seoul --dry-run")
    assert "now taking writes here" in run(tokyo, "fail-over seoul")
    counts = json.loads(run(tokyo, "reverse seoul --dry-run --json"))["counts"]
    assert counts == [{"topic": "orders", "partition": 0, "records": 1}]
    assert "1 in orders-0" in run(tokyo, "reverse seoul", 1)
    assert "1 record lost, saved in" in run(tokyo, f"reverse seoul --save-to {tmp_path} --as tokyo")

    (file,) = tmp_path.iterdir()
    assert (
        main(["produce", "orders", str(file), "--format", "json", "-b", tokyo.bootstrap_servers])
        == 0
    )
    assert "missing: none" in run(seoul, "promote tokyo")
    assert values(seoul) == ["tea", "lost"]
    run(seoul, "delete tokyo")
    assert run(seoul, "list --json") == "[]\n"


def test_topics_can_be_excluded(run, seoul, tokyo):
    seoul.create_topic("tmp-1")
    run(tokyo, f"create seoul --source {seoul.bootstrap_servers} --exclude tmp-.*")
    run(tokyo, "wait seoul")
    assert list(tokyo.topics()) == ["orders"]
    run(tokyo, "alter seoul --exclude=")
    run(tokyo, "wait seoul")
    assert list(tokyo.topics()) == ["orders", "tmp-1"]


def test_mistakes_and_problems_end_with_an_error(run, seoul, tokyo, link):
    assert "did you mean" in run(tokyo, "describe sourc", 1)
    assert "not a regular expression" in run(tokyo, "alter source --topics (", 1)
    assert "give --topics" in run(tokyo, "alter source", 1)
    assert "still copies topic orders" in run(tokyo, "delete source", 1)
    run(tokyo, f"alter {link.name} --throttle 50MB")
    run(tokyo, "resume source")
    seoul.delete_topic("orders")
    assert "problem: topic orders: the source no longer has" in run(tokyo, "describe source", 1)


def test_a_secured_source_and_its_acls(run):
    security = pabal.Security(users=["alice"])
    with small_cluster(security=security) as seoul, small_cluster(security=security) as tokyo:
        seoul.create_topic("orders")
        rules = seoul.allow("alice", "read", topic="orders")
        own = f"--command-config {tokyo.client_properties()}"
        source = f"--source-config {seoul.client_properties()}"
        run(tokyo, f"create seoul --source {seoul.bootstrap_servers} --acls {source} {own}")
        with tokyo.admin() as admin:
            assert set(rules) <= set(admin.describe_acls())
        assert "the source is secured" in run(tokyo, f"promote seoul {own}", 1)
        run(tokyo, f"promote seoul {source} {own}")
