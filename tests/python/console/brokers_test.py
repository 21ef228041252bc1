"""The brokers, the quorum and a broker's page, also while a broker is out."""

import pytest

import pabal
from python.console.viewer import RefusedError, Viewer, rows_of, text_of


def test_a_broker_with_its_directories_and_settings(cluster, viewer):
    cluster.admin().create_topic("orders", 3)
    page = viewer.page("brokers", "metadata. version")
    assert rows_of(page, "brokers")[0][:5] == [
        "Broker 0",
        "up controller",
        cluster.bootstrap_servers,
        "3",
        "3",
    ]
    assert rows_of(page, "nodes")[0][:3] == ["0", "leader", "0"]
    for name in ("7", "x", "00"):
        viewer.page(f"brokers/{name}", f"There is no broker {name}")
    page = viewer.page("brokers/0?edit=log.retention.ms&settings.find=log.retention", "Save")
    assert rows_of(page, "directories")[0][1] == "3"
    back = viewer.press(page, "Save", value="7200000")["go"]
    assert rows_of(viewer.page(back, "2 h"), "settings")[0][1:] == ["7200000 2 h", "this broker"]
    fixed = viewer.page("brokers/0?edit=node.id&settings.find=node.id", "node. id")
    assert "Save" not in text_of(fixed)


def test_a_setting_of_all_brokers_is_taken_back(cluster, viewer):
    cluster.admin().alter_configs("broker", "", {"log.retention.ms": 7_200_000})
    page = viewer.page("brokers/0?edit=log.retention.ms", "Take back on all brokers")
    back = viewer.press(page, "Take back on all brokers")["go"]
    viewer.page(back, lambda tree: "7200000" not in text_of(tree))


def test_a_secret_is_neither_shown_nor_repeated(viewer):
    name = "ssl.key.password"
    page = viewer.page(f"brokers/0?settings.find={name}", "hidden")
    page = viewer.page(f"brokers/0?settings.find={name}&edit={name}", "Save")
    assert page.find(".//input[@type='password']").get("value") == ""
    with pytest.raises(RefusedError, match="type its new value"):
        viewer.press(page, "Save")
    answer = viewer.press(page, "Save", value="hunter2")
    assert "hunter2" not in answer["html"] + text_of(viewer.page(answer["go"], "this broker"))


def test_a_dead_broker_leaves_the_rest_on_the_pages():
    with pabal.Cluster(3) as cluster:
        admin = cluster.admin()
        dead = (admin.describe_quorum().leader + 1) % 3
        alive = (dead + 1) % 3
        admin.create_topic("t", replicas=[[alive], [dead]])
        with cluster.producer() as producer:
            for partition in (0, 0, 1):
                producer.send("t", b"v", key=str(partition), partition=partition)
        viewer = Viewer(cluster.console())
        viewer.press(viewer.page(f"brokers/{dead}", "Kill"), "Stop")
        page = viewer.page(f"brokers/{dead}", f"broker {dead} is down")
        assert "Start" in text_of(page)
        page = viewer.page("brokers", f"No sizes from broker {dead}")
        assert [row[1] == "down" for row in rows_of(page, "brokers")] == [
            one == dead for one in range(3)
        ]
        page = viewer.page("topics", "No offsets for partition t-1: the partition has no leader")
        assert rows_of(page, "topics")[0][:5] == ["t", "no leader: 1", "2", "1", "2 + ?"]
        page = viewer.page("topics/t/keys", "The sample lacks partition 1: no leader")
        assert "All 2 records of the partitions that answer" in text_of(page)
