"""A marked secret in each setting that can hold one reaches no log, error, listing or backup."""

import logging
import random
import socket
import string
import traceback
from functools import partial

import pytest

import pabal
from pabal import connect
from pabal._cli.cli import main
from pabal._client.client_config import SECURITY
from pabal._http.settings import HTTP
from pabal.config import BROKER
from pabal.connect._config.definition import configured
from pabal.connect._config.secrets import Secrets
from pabal.registry_client import RegistryClient
from python.connect.rest_test import Client
from support.seed import SEED

MARK = "k7" + "".join(random.Random(SEED).choices(string.ascii_lowercase + string.digits, k=18))


@pytest.fixture
def nowhere():
    """An address that refuses connections."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{unused.getsockname()[1]}"


class Shown:
    """Collects results, errors, output and log lines, and notes the cases with the mark."""

    def __init__(self, capfd, caplog):
        self._capfd, self._caplog = capfd, caplog
        self.leaks = []

    def by(self, case, call, *arguments, **options):
        try:
            text = repr(call(*arguments, **options))
        except (Exception, SystemExit) as error:
            text = "".join(traceback.format_exception(error))
        lines = "\n".join([text, *self._capfd.readouterr(), self._caplog.text]).splitlines()
        self._caplog.clear()
        self.leaks += [f"{case}: {line}" for line in lines if MARK in line]

    def check(self):
        assert not self.leaks, "\n".join(self.leaks)

    def by_command(self, *words):
        for more in ([], ["--json"]):
            self.by(" ".join(map(str, words)), main, [*map(str, words), *more])

    def in_backup(self, cluster, folder):
        pabal.backup(cluster, folder)
        files = (path for path in folder.rglob("*") if path.is_file())
        self.leaks += [str(path) for path in files if MARK.encode() in path.read_bytes()]


@pytest.fixture
def shown(capfd, caplog):
    caplog.set_level(logging.DEBUG, "pabal")
    return Shown(capfd, caplog)


def secrets_of(table):
    return [name for name, setting in table.items() if setting.kind == "secret"]


def test_the_search_finds_a_leak(shown):
    shown.by("result", str, MARK)
    shown.by("error", int, MARK)
    shown.by("output", print, MARK)
    shown.by("log", logging.getLogger("pabal.client").debug, MARK)
    assert len(shown.leaks) == 4


def test_the_settings_of_clients(cluster, shown, nowhere):
    def use(servers, **settings):
        with pabal.Admin(servers, **settings) as admin:
            print(repr(admin))
            return admin.list_topics(timeout=0.1)

    login = {"username": "ann", "security_protocol": "SASL_SSL"}
    for name in secrets_of(SECURITY):
        for value in (MARK, [MARK], f'a.PlainLoginModule required password="{MARK}'):
            shown.by(name, use, nowhere, **{name: value})
        shown.by(name, use, nowhere, **{"password": "x", **login, name: MARK})
    for url in (f"http://ann:{MARK}@{nowhere}/token", f"http://{nowhere}/token?key={MARK}"):
        oauth = {"sasl_oauthbearer_client_id": "a", "sasl_oauthbearer_client_secret": MARK}
        oauth |= {"sasl_oauthbearer_token_endpoint_url": url}
        shown.by(
            "oauth", use, cluster.bootstrap_servers, security_protocol="SASL_PLAINTEXT", **oauth
        )
    for address in (f"kafka://ann:{MARK}@{nowhere}", f"SASL_SSL://ann:a,{MARK}@{nowhere}"):
        for kind in (use, pabal.Producer, pabal.Cluster.connect, pabal.Console, connect.Worker):
            shown.by("address", kind, address)
        shown.by("address", use, [address])
        shown.by("address as a name", cluster.topic, address)
        shown.by("link", cluster.admin().create_link, "a", address, timeout=1)
        shown.by_command("topic", "list", "-b", address)
    shown.check()


def test_the_settings_of_ports_and_stores(cluster, shown, nowhere, tmp_path):
    for name in secrets_of(HTTP):
        for value in (MARK, f"{MARK} é", [MARK]):
            shown.by(name, cluster.registry, **{name: value})
    for url in (f"http://ann:{MARK}@{nowhere}", f"ann:{MARK}@{nowhere}", f"http://a:/{MARK}@b"):
        shown.by("registry", lambda url: RegistryClient(url).request("GET", "/subjects"), url)
        shown.by("registry", RegistryClient, url)
    shown.by("proxy", cluster.console, public_url=f"https://ann:{MARK}@{nowhere}/")
    keys = {"access_key_id": "a", "secret_access_key": MARK, "region": "r"}
    for path, endpoint in (
        (f"s3://a:{MARK}@bucket/shop", f"http://{nowhere}"),
        (f"ftp://a:{MARK}@bucket/shop", f"http://{nowhere}"),
        ("s3://bucket/shop", f"http://a:{MARK}@{nowhere}"),
    ):
        backups = partial(pabal.Backups, path, endpoint=endpoint, **keys)
        shown.by("store", backups)
        shown.by("store", lambda make: make()._store.within(1).read("a"), backups)
    shown.check()


def test_the_settings_of_brokers_and_links(shown, nowhere, tmp_path):
    names = [name for name, setting in BROKER.items() if setting.type == "password"]
    names = [name for name in names if "certificate" not in name]  # These are public.
    changes = [("0", f"listener.name.plaintext.{name}={MARK}") for name in names]
    changes += [("", f"pabal.link.a.{name}={MARK}") for name in (*names, "sasl.password")]
    changes += [
        ("", f"pabal.link.b.bootstrap.servers=ann:{MARK}@{nowhere}"),
        ("", f"pabal.link.c.sasl.oauthbearer.token.endpoint.url=http://a:{MARK}@{nowhere}"),
    ]
    with pabal.Cluster(data_dir=tmp_path / "data") as cluster:
        servers = ["-b", cluster.bootstrap_servers]
        for broker, change in changes:
            shown.by_command("config", "set", "broker", broker, change, *servers)
        shown.by_command("config", "set", "broker", 0, f"ssl.key.password:{MARK}", *servers)
        for broker in ("0", ""):
            shown.by_command("config", "get", "broker", broker, *servers)
        shown.by_command("link", "list", *servers)
        shown.in_backup(cluster, tmp_path / "backup")
        assert "pabal.link.a.sasl.password" in cluster.admin().describe_configs("broker", "")
    shown.by_command("dump", tmp_path / "data")
    shown.check()


def connectors(nowhere):
    """Configurations with a secret, whose servers refuse connections."""
    host, port = nowhere.split(":")
    sink, source = {"topics": "orders"}, {"tables": "cups"}
    for url in (
        f"http://ann:{MARK}@{nowhere}/in",
        f"http://{MARK}@{nowhere}/in",
        f"http://{nowhere}/hooks/{MARK}/{{key}}",
        f"http://{nowhere}/bot123:{MARK}/send",
        *(f"http://{nowhere}/in?a=1&{name}={MARK}" for name in ("key", "sig", "token", "t")),
    ):
        yield {"class": "http", "url": url, **sink}
    http = {"class": "http", "url": f"http://{nowhere}", **sink}
    yield {**http, "headers": {"X-Shop": MARK}}
    yield {**http, "headers": f"X-Shop: {MARK}"}
    avro = {**http, "value_converter": "avro", "registry": f"http://{nowhere}"}
    yield {**avro, "registry": f"http://ann:{MARK}@{nowhere}"}
    yield {**avro, "registry": f"ann:{MARK}@{nowhere}"}
    yield {**avro, "registry_token": MARK}
    yield {**avro, "registry_username": "ann", "registry_password": MARK}
    for kind, dsn in (
        ("postgres", f"postgresql://ann:{MARK}@{nowhere}/shop"),
        ("postgres", f"postgresql://{nowhere}/shop?password={MARK}"),
        ("postgres", f"host={host} port={port} password='a {MARK}'"),
        ("mysql", f"mysql://ann:a@{MARK}@{nowhere}/shop"),
        ("mysql", f"ann:{MARK}@tcp({nowhere})/shop"),
    ):
        yield {"class": kind, "dsn": dsn, **sink}
        yield {"class": kind, "dsn": dsn, **source}
    yield {"class": "mysql", "dsn": f"ann/{MARK}@{nowhere}/shop", **sink}
    table = {"class": "table", "driver": "pymysql", **source}
    address = {"host": host, "port": int(port)}
    yield {**table, "options": address, "password": MARK}
    yield {**table, "options": {**address, "passwd": MARK}}
    s3 = {"class": "parquet", "path": "s3://bucket/a", "endpoint": f"http://{nowhere}", **sink}
    s3 |= {"region": "r", "access_key_id": "a", "secret_access_key": "not marked"}
    yield {**s3, "secret_access_key": MARK}
    yield {**s3, "endpoint": f"http://a:{MARK}@{nowhere}"}
    yield {**s3, "path": f"s3://a:{MARK}@bucket/a"}
    for name in (
        "token",
        "credential",
        "s3.secret-access-key",
        "header.X-Api-Key",
        "header.Cookie",
    ):
        catalog = {"type": "rest", "uri": f"http://{nowhere}", name: MARK}
        yield {"class": "iceberg", "table": "a.b", "catalog": catalog, **sink}
    yield {
        "connector.class": "JdbcSourceConnector",
        "connection.url": f"jdbc:oracle:thin:ann/{MARK}@{nowhere}/shop",
        "table.whitelist": "cups",
        "mode": "bulk",
    }
    yield {
        "connector.class": "JdbcSinkConnector",
        "connection.url": f"jdbc:postgresql://{nowhere}/shop?user=ann&password={MARK}",
        "connection.password": MARK,
        **sink,
    }


@pytest.mark.slow
@pytest.mark.parametrize("group", [None, "shop"])
def test_the_settings_of_connectors(shown, nowhere, tmp_path, group):
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders").write(["tea"])
        worker = cluster.worker(group=group)
        rest = Client(worker)
        for number, config in enumerate(connectors(nowhere)):
            case = str(config)
            shown.by(case, configured, config)
            shown.by(case, worker.create, f"c{number}", config)
        assert bool(worker.statuses()) == (group is None)
        for name in worker.statuses():
            shown.by(name, worker.wait_until_caught_up, name, retries=0)
        shown.by("REST", rest, "GET /connectors?expand=status&expand=info")
        shown.by("metrics", worker.metrics)
        worker.close()
        for name in cluster.admin().list_topics():
            for record in cluster.topic(name).read():
                shown.by(name, tuple, [record.key, record.value, record.headers])
        shown.in_backup(cluster, tmp_path / "backup")
    shown.check()


@pytest.mark.parametrize(
    "url",
    [
        "https://shop.example/api/v2/orders/{key}?format=json&topic={topic}",
        "https://shop.example/v1beta1/projects/123456789012/createOrderRequest?key={key}",
        "https://shop.example/notifications/orders-2024/_doc?api-version=2024-10-01-preview",
        "https://shop.example/apis/v1alpha1/b2bOrders/getOrderByID/HTTPEndpoint/OrdersAPI",
        "https://shop.example/bestell%C3%BCbersicht?name=r%C3%A9servations",
        "https://shop.example:8443/users/ann@shop.example?country_code=DE&sort_key=id",
        "jdbc:oracle:thin:@shop.example:1521/shop",
        "https://ann:${file:/run/secrets4shop}@shop.example/${file:/run/hook4shop}?sig=${env:SIG}",
    ],
)
def test_an_ordinary_url_is_no_secret(url):
    assert Secrets().conceal({"url": url}) == {"url": url}
