"""Bad input gets a clear error and changes nothing."""

import socket

import pytest

import pabal
from pabal.admin._links import LinkError
from pabal.errors import InvalidConfigError, PolicyViolationError
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import send, values


@pytest.fixture
def unchanged(tokyo):
    yield
    assert tokyo.links() == {}
    assert "orders" not in tokyo.topics()


@pytest.mark.usefixtures("unchanged")
def test_an_unreachable_source(tokyo):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(LinkError, match=r"cannot use the source: .*connection refused"):
            tokyo.link(f"127.0.0.1:{closed.getsockname()[1]}")


@pytest.mark.usefixtures("unchanged")
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"topics": "orders["}, r"topics: 'orders\[' is not a regular expression: missing \]"),
        ({"groups": ["a", "*"]}, r"for all, write '\.\*'"),
        ({"exclude": "(?!tmp)"}, "exclude: .* is not a regular expression"),
        ({"topics": []}, "topics must have a pattern"),
        ({"name": "se.oul"}, "only letters, digits"),
        ({"throttle": 0}, "throttle"),
        ({"source_config": {"pasword": "x"}}, "pasword"),
    ],
)
def test_a_wrong_argument(seoul, tokyo, arguments, message):
    with pytest.raises((TypeError, ValueError), match=message):
        tokyo.link(seoul, **arguments)


@pytest.mark.usefixtures("unchanged")
def test_a_cluster_as_its_own_source(tokyo):
    with pytest.raises(LinkError, match="must be another cluster"):
        tokyo.link(tokyo)


@pytest.mark.usefixtures("unchanged")
def test_a_topic_name_that_exists_here(seoul, tokyo):
    for cluster in (seoul, tokyo):
        cluster.create_topic("payments")
    with pytest.raises(LinkError, match="topic payments: another topic of that name exists here"):
        tokyo.link(seoul)


def test_a_name_that_clashes_later_stops_no_other_topic(seoul, tokyo, link):
    for cluster in (tokyo, seoul):
        cluster.create_topic("payments")
    send(seoul, "tea")
    with pytest.raises(LinkError, match="another topic of that name"):
        link.wait_until_in_sync()
    link.wait_until_in_sync("orders")
    assert values(tokyo) == ["tea"]
    assert not link.status().lag.is_exact
    assert 'pabal_link_problems{link="source"} 1' in tokyo.broker(0).metrics()


def test_a_user_cannot_create_the_copy_of_an_excluded_topic(seoul, tokyo):
    secret = seoul.create_topic("secret")
    tokyo.link(seoul, exclude="secret")
    config = {
        "pabal.link": "source",
        "pabal.link.state": "copying",
        "pabal.link.source.id": secret.id,
    }
    with pytest.raises(PolicyViolationError, match="does not copy topic secret"):
        tokyo.create_topic("secret", config=config)


def test_a_second_link_of_the_same_name(seoul, tokyo, link):
    with pytest.raises(LinkError, match="already has a link source"):
        tokyo.link(seoul)
    link.wait_until_in_sync()


def test_a_topic_that_is_no_copy(link):
    for verb in (link.pause, link.fail_over, link.promote, link.wait_until_in_sync):
        with pytest.raises(LinkError, match="has no copy order, only orders"):
            verb("order")
    with pytest.raises(LinkError, match="no topic of link source has failed over"):
        link.reverse()


def test_settings_of_links_are_checked(tokyo):
    with tokyo.admin() as admin:
        for name, value in (("a.topics", "("), ("a.topic", "x"), ("a", "x"), ("a.paused", "yes")):
            with pytest.raises(InvalidConfigError):
                admin.alter_configs("broker", "", {f"pabal.link.{name}": value})


def test_a_source_that_was_made_anew(seoul, tokyo, link):
    send(seoul, "tea")
    link.wait_until_in_sync()
    port = int(seoul.bootstrap_servers.rpartition(":")[2])
    seoul.close()
    with small_cluster(port=port) as other:
        other.create_topic("orders", partitions=2)
        send(other, "other", "other")
        with pytest.raises(LinkError, match="the source is another cluster now"):
            link.wait_until_in_sync()
        link.fail_over()
        with tokyo.admin() as admin, pytest.raises(LinkError, match="another cluster now"):
            admin.links()["source"].reverse(discard=True)
        assert values(other) == ["other", "other"]
    assert values(tokyo) == ["tea"]


def test_a_secured_source(tokyo):
    with small_cluster(security=pabal.Security(users={"mirror": "secret"})) as seoul:
        seoul.create_topic("orders")
        send(seoul, "tea")
        login = seoul.client_settings("mirror")
        servers = login.pop("bootstrap_servers")
        wrong = {**login, "sasl_plain_password": "guess"}
        with pytest.raises(LinkError, match=r"cannot use the source: .*(password|credentials)"):
            tokyo.link(servers, source_config=wrong)
        assert tokyo.links() == {}

        seoul.allow("mirror", "read", topic="orders")
        with pytest.raises(LinkError, match="not authorized for DESCRIBE_CONFIGS on topic orders"):
            tokyo.link(servers, source_config=login)
        seoul.allow("mirror", "describe_configs", topic="orders")
        link = tokyo.link(servers, source_config=login)
        link.wait_until_in_sync()
        assert values(tokyo) == ["tea"]
        with tokyo.admin() as admin:
            assert (
                admin.describe_configs("broker", "")["pabal.link.source.sasl.password"].value
                is None
            )

        with pytest.raises(LinkError, match="cannot use the source"):
            link.alter(source_config=wrong)
        seoul.add_user("mirror", "guess")
        link.alter(source_config=wrong)
        seoul.broker(0).restart()
        link.wait_until_in_sync()
        assert list(tokyo.links()) == ["source"]


def test_two_secured_clusters_go_there_and_back():
    security = pabal.Security(mutual_tls=True)
    with small_cluster(security=security) as seoul, small_cluster(3, security=security) as tokyo:
        seoul.create_topic("orders")
        send(seoul, "tea")
        with seoul.admin() as admin:
            admin.alter_group_offsets("billing", {("orders", 0): 1})
        link = tokyo.link(seoul, groups=".*")
        link.promote()
        send(tokyo, "coffee")
        link.reverse().wait_until_in_sync()
        assert values(seoul) == ["tea", "coffee"]
        assert list(tokyo.groups()) == ["billing"]


@pytest.mark.reference
@pytest.mark.usefixtures("unchanged")
def test_a_kafka_without_topic_ids(old_kafka, tokyo):
    with pytest.raises(LinkError, match=r"needs Apache Kafka 2\.8 or newer"):
        tokyo.link(old_kafka.bootstrap_servers)
