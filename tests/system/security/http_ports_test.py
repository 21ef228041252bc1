"""The HTTP ports of programs that log in to a cluster show nobody more than the cluster would."""

import re
import stat
from functools import partial
from urllib.parse import urlsplit

import pytest

import pabal
from pabal._cli.cli import main
from pabal._http.client import HttpClient, LoginError
from pabal.registry import Registry
from pabal.registry_client import RegistryClient
from pabal.streams import col
from python.streams.live import eventually

SECURITY = pabal.Security(users=["ann", "bob"], super_users=["ann"])


@pytest.fixture(scope="module")
def secured():
    with pabal.Cluster(security=SECURITY) as cluster:
        yield cluster


def anonymous_status(url, path, method="GET", **login):
    address = f"http://127.0.0.1:{urlsplit(url).port}{path}"
    try:
        return HttpClient(login).request(method, address, timeout=60, parse=bytes)[0]
    except LoginError:
        return 401


def test_a_worker_serves_only_with_a_login_or_the_option(secured, monkeypatch):
    with secured.worker(user="ann") as worker:
        with pytest.raises(ValueError, match=r"logs in to the cluster.*http_open=True"):
            worker.serve()
        assert anonymous_status(worker.serve_metrics(), "/health") == 200
        assert anonymous_status(worker.serve(http_token="sesame"), "/connectors") == 401
        assert anonymous_status(worker.serve(http_open=True), "/connectors") == 200
        monkeypatch.setenv("PABAL_HTTP_OPEN", "true")
        assert anonymous_status(worker.serve(), "/connectors") == 200


@pytest.mark.parametrize("command", ["registry --port 0", "connect run --rest 0"])
def test_a_command_names_the_option(secured, capsys, command):
    login = ["--command-config", str(secured.client_properties("ann"))]
    assert main([*command.split(), "-b", secured.bootstrap_servers, *login]) == 1
    assert "--http-open" in capsys.readouterr().err


def test_only_the_registry_of_a_temporary_cluster_is_open(secured):
    for user in (None, "ann"):
        with secured.registry(user=user) as registry:
            assert anonymous_status(registry.url, "/subjects") == 200
    login = secured.client_settings("ann")
    with pytest.raises(ValueError, match="needs a login"):
        Registry(**login)
    with pabal.Cluster.connect(**login) as connected, connected.registry() as registry:
        assert anonymous_status(registry.url, "/subjects") == 401
        assert RegistryClient(registry.url).register("cups-value", "int").id == 1
        assert urlsplit(registry.url).password not in repr(registry)


def test_the_registry_of_a_kept_cluster_has_a_password(tmp_path):
    with pabal.Cluster(data_dir=tmp_path, security=SECURITY) as cluster:
        url = cluster.registry().url
        assert anonymous_status(url, "/subjects") == 401
        assert RegistryClient(url).request("GET", "/subjects") == []


def test_the_instances_of_a_program_arrange_their_login(secured, tmp_path, capsys):
    shop = pabal.Streams("shop")
    shop.stream("drinks", str).group_by("value").agg(cups=col("value").len()).table("cups")
    drinks = [f"tea {number}" for number in range(20)]
    secured.create_topic("drinks", 4).write(drinks)
    login = secured.client_settings("ann")
    start = partial(shop.start, login.pop("bootstrap_servers"), **login)
    command = ["-b", secured.bootstrap_servers, "--command-config"]
    command.append(str(secured.client_properties("ann")))
    with start(state_dir=tmp_path / "a") as first:
        assert anonymous_status(first.url, "/tables/cups") == 401
        assert anonymous_status(first.url, "/pause", "POST") == 401
        assert anonymous_status(first.url, "/metrics") == 200
        address = "127.0.0.1:0"
        for _ in range(2):  # The second time, the same address has forgotten the token.
            with start(state_dir=tmp_path / "b", application_server=address) as other:
                address = urlsplit(other.url).netloc
                eventually(lambda: len({one["url"] for one in first._report()["owners"]}) == 2)
                first.wait_until_caught_up()
                assert len(first.table("cups").scan()) == len(other.table("cups").scan()) == 20
        assert main(["streams", "query", "shop", "cups", "tea 3", *command]) == 0
        assert main(["streams", "describe", "shop", "--json", *command]) == 0
        assert '{"cups": 1}' in capsys.readouterr().out
    assert stat.S_IMODE((tmp_path / "a").stat().st_mode) == 0o700


def test_reading_the_topic_of_a_program_opens_no_port(secured, tmp_path, capsys):
    till = pabal.Streams("till")
    till.stream("sales", str).group_by("value").agg(cups=col("value").len()).table("cups")
    secured.create_topic("sales").write(["tea"])
    secured.allow("bob", "read", topic="till-program")
    secured.allow("bob", "describe", group="till")

    def query(user):
        login = ["--command-config", str(secured.client_properties(user))]
        return main(["streams", "query", "till", "cups", "-b", secured.bootstrap_servers, *login])

    login = secured.client_settings("ann")
    with till.start(login.pop("bootstrap_servers"), state_dir=tmp_path, **login) as running:
        running.wait_until_caught_up()
        assert (query("ann"), query("bob")) == (0, 1)
        assert "write to the topic till-program" in capsys.readouterr().err
        stored = [(one.key, one.value) for one in secured.topic("till-program").read()]
        assert b"caller/" in str(stored).encode()
        for word in set(re.findall("[0-9a-f]{32,}", str(stored))):
            assert anonymous_status(running.url, "/tables/cups", http_token=word) == 401
