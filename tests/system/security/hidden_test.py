"""A statement about all groups or topics says that it is about those that the login may see."""

import pytest

import pabal
from pabal import explore
from pabal._cli.cli import main
from pabal.admin._backups import BackupError
from python.console.viewer import Viewer


@pytest.fixture(scope="module")
def owner():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["reader", "monitor"])) as cluster:
        cluster.create_topic("orders", 3).write([{"id": n} for n in range(30)], key="id")
        cluster.create_topic("salaries")
        cluster.group("billing").reset("orders", to="earliest")
        for user in ("reader", "monitor"):
            cluster.allow(user, "read", "describe_configs", topic="orders")
        cluster.allow("monitor", "describe", cluster=True)  # It lists groups that it cannot read.
        yield cluster


@pytest.fixture
def limited(owner):
    with pabal.Cluster.connect(**owner.client_settings("reader"), read_only=True) as cluster:
        yield cluster


@pytest.mark.parametrize("user", ["reader", "monitor"])
def test_an_examination(owner, user, caplog):
    with pabal.Cluster.connect(**owner.client_settings(user)) as cluster:
        found = explore.examine(cluster.topic("orders"), partitions=6)
    assert "No group that this user may see has unread records" in str(found)
    assert ("may not describe them: billing" in caplog.text) == (user == "monitor")


def test_the_check(owner, capsys):
    login = str(owner.client_properties("reader"))
    main(["cluster", "check", "-b", owner.bootstrap_servers, "--command-config", login])
    assert "Only the topics and groups that this user may see" in capsys.readouterr().err


def test_the_console(limited):
    viewer = Viewer(limited.console())
    viewer.page("#/", "Only the topics and groups that this user may see")
    viewer.page("#/topics/orders", "No group that this user may see")


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_a_backup(limited, tmp_path):
    report = pabal.backup(limited, tmp_path, topics="orders")
    assert (report.topics, report.groups) == (("orders",), ())
    assert "only the topics and groups that this user may see are saved" in report.notes


@pytest.mark.parametrize(
    ("user", "unseen"), [("reader", "all topics.*all groups"), ("monitor", "see salaries")]
)
def test_a_backup_of_everything_fails(owner, tmp_path, user, unseen):
    cluster = pabal.Cluster.connect(**owner.client_settings(user))
    with cluster, pytest.raises(BackupError, match=unseen):
        pabal.backup(cluster, tmp_path)
    login = ["-b", owner.bootstrap_servers, "--command-config", str(owner.client_properties(user))]
    assert main(["backup", str(tmp_path), *login]) == 3


@pytest.mark.parametrize("may_describe_cluster", [False, True])
def test_a_backup_by_a_user_who_sees_everything(tmp_path, may_describe_cluster):
    with pabal.Cluster(security=pabal.Security(tls=False, users=["saver"])) as cluster:
        cluster.create_topic("orders").write(["tea"])
        cluster.group("billing").reset("orders", to="earliest")
        cluster.allow("saver", "read", "describe_configs", topic="*")
        cluster.allow("saver", "describe", "describe_configs", group="*")
        if may_describe_cluster:
            cluster.allow("saver", "describe", cluster=True)
        with pabal.Cluster.connect(**cluster.client_settings("saver")) as saver:
            assert pabal.backup(saver, tmp_path / "new").groups == ("billing",)
            cluster.create_topic("refunds")
            cluster.deny("saver", "describe", topic="orders")
            with pytest.raises(BackupError, match="may not see orders"):
                pabal.backup(saver, tmp_path / "new")
    assert (tmp_path / "new").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize("offset_count", [0, 100])
def test_the_metrics_name_nothing_unless_consumer_lag_is_asked_for(offset_count):
    security = pabal.Security(tls=False, users=["eve"])
    config = {"pabal.metrics.max.group.offsets": offset_count}
    with pabal.Cluster() as seoul, pabal.Cluster(security=security, config=config) as tokyo:
        seoul.create_topic("salaries")
        tokyo.link(seoul).wait_until_in_sync()
        tokyo.create_topic("dismissals").write(["ann"])
        with (
            pabal.Producer(**tokyo.client_settings("eve")) as eve,
            pytest.raises(pabal.errors.TopicAuthorizationFailedError),
        ):
            eve.send("dismissals", "bob").result()
        with tokyo.queue("dismissals", group="lawyers") as queue:
            next(iter(queue))
            metrics = tokyo.broker(0).metrics()
    for kind in ("link_lag_records", "share_in_flight_records", "authorization_refusals_total"):
        assert f"\npabal_{kind}{{" in metrics
    for name in ("salaries", "dismissals", "lawyers", "User:eve"):
        assert (name in metrics) == (offset_count > 0)


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_a_link(limited):
    with pabal.Cluster() as tokyo:
        link = tokyo.link(limited, groups=".*")
        for report in (link.status(patience=30), link.verify(), link.fail_over(dry_run=True)):
            assert "only the topics and groups that its user may see" in str(report)
