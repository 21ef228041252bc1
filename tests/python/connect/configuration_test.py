"""Settings, files, the catalog, config providers and secrets."""

from __future__ import annotations

import json
import logging
import re
import subprocess
import sys
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Literal

import pytest

from python.connect.samples import Collect, Numbers, Values, records_of
from pabal import Cluster, Security, connect
from pabal.connect import ConfigError, ConnectorFailed, Worker, secret
from pabal.connect._config.definition import configured
from pabal.connect._config import catalog, fields
from pabal.connect._config.files import read_files
from pabal.connect._config.secrets import Secrets

NUMBERS = {"class": "python.connect.samples:Numbers", "limit": 1}
COLLECT = {"class": "python.connect.samples:Collect", "topics": "orders"}


@dataclass
class Typed:
    path: Path | None = None
    flag: bool = False
    delay: timedelta = timedelta(0)
    mode: Literal["a", "b"] = "a"
    ports: tuple[int, ...] = ()
    weights: dict[str, float] = field(default_factory=dict)


def test_settings_are_made_of_text_and_of_their_own_json() -> None:
    expected = Typed(Path("x"), True, timedelta(seconds=1.5), "b", (1, 2), {"w": 1.0})
    texts = ("x", "TRUE", "1.5", "b", "1, 2", '{"w": 1}')
    assert fields.build(Typed, dict(zip(vars(expected), texts, strict=True))) == expected
    assert fields.build(Typed, fields.as_json(fields.given_settings(expected), [])) == expected


@pytest.mark.parametrize(
    ("config", "message"),
    [
        ({}, "class is missing"),
        ({"class": "postgre"}, "did you mean postgres?"),
        ({"class": "nowhere:Thing"}, "cannot import nowhere:Thing"),
        ({"class": "pathlib:Path"}, "not a subclass of Source or Sink"),
        ({"class": "python.connect.samples:Ledger"}, "needs the setting path"),
        ({**NUMBERS, "limt": 1}, "no setting limt (did you mean limit?)"),
        ({**NUMBERS, "limit": True}, "invalid limit True: expected int"),
        ({**NUMBERS, "topics": ["a"]}, "are for sinks"),
        ({**NUMBERS, "value_converter": "avro"}, "needs the setting registry"),
        ({**NUMBERS, "token": "${env:PABAL_UNSET}"}, "PABAL_UNSET is not set"),
        ({**NUMBERS, "token": "${vault:a}"}, "unknown config provider vault"),
        ({**NUMBERS, "token": "[hidden]"}, "give the secret again"),
        ({**COLLECT, "topics": []}, "needs either topics or topics_pattern"),
        ({**COLLECT, "topics": "a b"}, "invalid topic name"),
        ({**COLLECT, "topics_pattern": "("}, "invalid topics_pattern"),
        ({**COLLECT, "tasks": 10**9}, "tasks must be between 1 and 256"),
        ({**COLLECT, "dead_letters": "orders"}, "its own dead letters"),
        ({**COLLECT, "transforms": ["route"]}, "expected module:name"),
        ({"connector.class": NUMBERS["class"], "errors.tolerence": "all"}, "mean errors.tolerance"),
    ],
)
def test_wrong_settings_are_refused(worker: Worker, config: dict, message: str) -> None:
    with pytest.raises(ConfigError, match=f"^connector shop: .*{re.escape(message)}"):
        worker.create("shop", config)
    assert worker.statuses() == {}


@pytest.mark.parametrize("wrong", [{"group": "a/b"}, {"acks": 1}, {"lingr_ms": 1}])
def test_wrong_settings_of_a_worker_are_refused(cluster: Cluster, wrong: dict) -> None:
    with pytest.raises(ConfigError, match=next(iter(wrong))):
        cluster.worker(**wrong)
    assert cluster.topics() == {}


def test_a_group_refuses_what_other_workers_cannot_run(cluster: Cluster) -> None:
    class Local(Numbers):
        def is_local(self):
            return True

    worker = cluster.worker(group="shop")
    with pytest.raises(ConfigError, match="token holds a secret"):
        worker.create("in", Numbers(1, token="s3cr3t"))
    with pytest.raises(ConfigError, match="local files"):
        worker.create("in", Local(1))
    with pytest.raises(ConfigError, match="cannot import .*<lambda>"):
        worker.create("in", Numbers(1), transforms=[lambda record: record])


def test_every_built_in_class_is_exported() -> None:
    for name in catalog.BUILT_IN:
        kind = catalog.find(name)
        assert kind.__name__ in connect.__all__
        assert catalog.name_of(getattr(connect, kind.__name__)) == name
    assert set(catalog.JAVA.values()) <= set(catalog.BUILT_IN)


def test_packages_add_classes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (folder := tmp_path / "counting-1.dist-info").mkdir()
    (folder / "METADATA").write_text("Name: counting\nVersion: 1\n")
    (folder / "entry_points.txt").write_text(f"[pabal.connectors]\ncount = {NUMBERS['class']}")
    monkeypatch.syspath_prepend(tmp_path)
    assert configured({"class": "count", "limit": "3"}) == Numbers(3)


@pytest.mark.parametrize(
    "setting",
    [
        {"dsn": "postgresql://ann:SECRET@db:5432/shop"},
        {"dsn": "postgresql://${env:USER}:SECRET@db/shop"},
        {"dsn": "host=db password=SECRET user=ann"},
        {"dsn": "host=db password = 'SECRET'"},
        {"connection.url": "jdbc:mysql://db:3306/shop?user=ann&password=SECRET&ssl=true"},
        {"urls": ["https://shop/hook?access_token=SECRET"]},
        {"database.password": "SECRET"},
        {"headers": {"Authorization": "Bearer SECRET"}},
        {"store": {"aws_secret_access_key": "SECRET"}},
    ],
    ids=str,
)
def test_passwords_are_recognized_and_references_are_kept(setting: dict) -> None:
    def with_secret(text):
        return json.loads(json.dumps(setting).replace("SECRET", text))

    for password in ("s3cr3t", "s3@c/r3t", "12/s3"):
        secrets = Secrets()
        assert not re.search("s3|r3t", str(secrets.conceal(with_secret(password))))
        assert secrets.scrub(f"bad: {password}.") == "bad: [hidden]."
    for reference in ("${env:TOKEN}", "${file:/run/secrets/db:password}"):
        assert Secrets().conceal(with_secret(reference)) == with_secret(reference)


def test_a_password_with_spaces_is_hidden_although_it_lacks_its_quotes() -> None:
    shown = Secrets().conceal({"dsn": "password=my s3cr3t words user = ann"})
    assert shown == {"dsn": "password=[hidden] user = ann"}


def test_a_table_sink_takes_the_limits_of_its_batches() -> None:
    limits = {"batch_bytes": 1000, "batch_seconds": 5}
    sink = configured({"class": "sqlite-sink", "path": "copy.db", **limits})
    assert fields.given_settings(sink).items() > limits.items()


def test_files_are_read_only_in_allowed_folders(tmp_path: Path) -> None:
    (allowed := tmp_path / "allowed").mkdir()
    (allowed / "db").write_text("user=ann\n")
    (tmp_path / "other").write_text("private")
    (allowed / "link").symlink_to(tmp_path / "other")
    secrets = Secrets([allowed])
    assert secrets.resolve(f"${{file:{allowed}/db:user}} ${{file:{allowed}/db}}") == "ann user=ann"
    for name in ("../other", "link"):
        with pytest.raises(ConfigError, match="not in an allowed folder"):
            secrets.resolve(f"${{file:{allowed}/{name}}}")


def test_secrets_appear_nowhere(
    cluster: Cluster, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    @dataclass
    class Careless(connect.Sink):
        url: str
        user: str
        pin: str = secret()

        def write(self, records):
            everything = f"{self.url} {self.user} {self.pin}"
            assert everything.count("s3cr3t") == 3
            self.context.log.warning("using %s", everything, exc_info=OSError(everything))
            self.context.reject(records[0], everything)
            raise OSError(everything)

        def status(self):
            return {"warning": self.url}

    caplog.set_level(logging.DEBUG, "pabal.connect")
    monkeypatch.setenv("SHOP_USER", "s3cr3t-2")
    sink = Careless("db://ann:s3cr3t-1@host", "${env:SHOP_USER}", "s3cr3t-3")
    with cluster.worker() as worker:
        worker.create("out", sink, topics=["orders"])
        worker.create("in", Values(["tea"]))
        with pytest.raises(ConnectorFailed, match=r"OSError: db://ann:\[hidden\]@host") as failed:
            worker.wait_until_caught_up(retries=0)
        shown = [failed.value, worker.statuses(), worker.config("out"), worker.metrics()]
    for topic in cluster.topics():
        shown += [(record.value, record.headers) for record in records_of(cluster, topic)]
    assert not re.search(r"s3cr3t-\d", f"{shown} {caplog.text}")


def test_a_long_setting_of_a_worker_alone_is_not_stored(worker: Worker) -> None:
    worker.create("in", Values(["x" * 1000] * 2000))
    worker.create("out", sink := Collect(), topics=["orders"])
    worker.wait_until_caught_up()
    assert len(sink.values) == 2000


def test_the_files_of_kafka_connect_are_read_together(tmp_path: Path) -> None:
    texts = {
        "worker.properties": "bootstrap.servers=a:1\ngroup.id=shop\nplugin.path=/opt\n"
        "value.converter=Json\nproducer.linger.ms=7\noffset.storage.topic=offsets",
        "a.properties": "name=first \nconnector.class=A",
        "b.json": '{"name": "second", "config": {"connector.class": "B", "value.converter": "C"}}',
    }
    for name, text in texts.items():
        (tmp_path / name).write_text(text)
    setup = read_files(tmp_path / name for name in texts)
    assert (setup.bootstrap_servers, setup.group, setup.offsets_topic) == ("a:1", "shop", "offsets")
    assert setup.client == {"linger_ms": 7}
    converters = {name: config["value.converter"] for name, config in setup.connectors.items()}
    assert converters == {"first": "Json", "second": "C"}


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("a.toml", "group = \n", "line 1"),
        ("a.toml", "[connector.shop]", "did you mean connectors"),
        ("a.toml", "[connectors]\nclass = 'x'", "a table of its own"),
        ("a.toml", "[connectors.shop]", "also in another file"),
        ("a.toml", 'client = "password=s3cr3t"', "client must be a table"),
        ("A.TOML", r'path = "C:\Users"', "line 1.*single quotes"),
        ("a.json", "[]", "expected"),
        ("a.yaml", "", "expected .toml"),
        ("a.properties", "bootstrap.server=a", "did you mean bootstrap.servers"),
        (
            "a.properties",
            "sasl.jaas.config=s3cr3t-1\nconsumer.sasl.jaas.config=s3cr3t-2",
            "consumer.sasl.jaas.config differs from sasl.jaas.config",
        ),
        ("a.properties", "bootstrap.servers=a\nproducer.bootstrap.servers=b", "differs from"),
        ("a.properties", "producer.acks=1", "producer.acks=1 is not supported"),
        ("a.properties", "admin.ssl.crl.location=a", "unsupported .* admin.ssl.crl.location"),
    ],
)
def test_a_wrong_file_is_named(tmp_path: Path, name: str, text: str, message: str) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(ConfigError, match=f"{name}: .*{message}") as refused:
        read_files([tmp_path / name] * 2)
    assert "s3cr3t" not in str(refused.value)


def test_a_worker_file_repeats_its_login_for_each_client(tmp_path: Path) -> None:
    with Cluster(security=Security()) as cluster:
        lines = cluster.client_properties().read_text().splitlines()
        lines += ["ssl.protocol=TLSv1.3", "ssl.keystore.location=", "client.dns.lookup=default"]
        prefixes = ("", "producer.", "consumer.", "admin.")
        lines = [prefix + line for prefix in prefixes for line in lines]
        lines += ["producer.acks=all", "request.timeout.ms=20000", "consumer.request.timeout.ms=1"]
        (file := tmp_path / "worker.properties").write_text("\n".join(lines))
        setup = read_files([file])
        assert setup.client["request_timeout_ms"] == 20000
        with Worker(setup.bootstrap_servers, **setup.client) as worker:
            worker.create("in", Values(["tea"]))
            worker.create("out", sink := Collect(), topics=["orders"])
            worker.wait_until_caught_up(retries=0)
    assert sink.values == [b"tea"]


def test_a_worker_with_another_login_ignores_the_settings_of_kerberos(tmp_path: Path) -> None:
    (file := tmp_path / "worker.properties").write_text(
        "security.protocol=SASL_SSL\n"
        'sasl.jaas.config=ScramLoginModule required username="ann" password="tea";\n'
        "sasl.kerberos.service.name=kafka\n"
        "producer.sasl.kerberos.service.name=other\n"
    )
    assert set(read_files([file]).client) == {"security_protocol", "sasl_jaas_config"}


@pytest.mark.parametrize(
    "login",
    [
        "sasl.username=ann\nsasl.password=tea",
        "consumer.username=ann\nconsumer.password=tea",
        "sasl.oauthbearer.token.endpoint.url=file:token",
        "security.file={folder}/login.properties",
        "PABAL_USERNAME",
    ],
)
def test_a_worker_judges_the_settings_of_kerberos_only_without_another_login(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, login: str
) -> None:
    (tmp_path / "login.properties").write_text("sasl.username=ann\nsasl.password=tea\n")
    leftovers = (
        "security.protocol=SASL_SSL\nsasl.kerberos.keytab=missing\n"
        "sasl.kerberos.service.name=kafka\nproducer.sasl.kerberos.service.name=other\n"
    )
    (file := tmp_path / "worker.properties").write_text(leftovers)
    with pytest.raises(ConfigError, match=r"service\.name differs"):
        read_files([file])
    if login.isupper():
        monkeypatch.setenv(login, "ann")
    else:
        file.write_text(leftovers + login.format(folder=tmp_path))
    assert [name for name in read_files([file]).client if "kerberos" in name] == []


def test_all_connectors_are_imported_without_their_libraries() -> None:
    program = """
import sys
libraries = "psycopg pymysql pyarrow duckdb deltalake pyiceberg aiohttp obstore fastavro polars"
sys.modules.update(dict.fromkeys(libraries.split()))
from pabal.connect import *
for source, dsn in ((PostgresSource, "postgresql:///shop"), (MysqlSource, "mysql:///shop")):
    try:
        source(dsn)
    except ConfigError as error:
        print(str(error).partition("pip install ")[2])
"""
    printed = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert printed.split() == ["'psycopg[binary]'", "'PyMySQL[rsa]'"]
