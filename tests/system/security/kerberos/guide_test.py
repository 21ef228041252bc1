"""The examples of the security guide that need a KDC."""

import re

import pytest

import pabal
from pabal._protocol.properties import read_properties
from support.kdc import REALM, SERVICE
from support.manual import read_page
from system.security.listeners import certificate_in, issue

pytestmark = pytest.mark.exhaustive


def test_the_examples_work_with_this_realms_names(serve, realm, tmp_path, monkeypatch):
    section = read_page("guides/security").partition("## Log in with Kerberos")[2]
    names = {
        "kafka/kafka.example.com": SERVICE,
        "EXAMPLE.COM": REALM,
        "/etc/kafka/kafka.keytab": realm.keytab(SERVICE),
        "billing.keytab": realm.keytab("billing"),
    }
    for name, own in names.items():
        section = section.replace(name, str(own))
    connect, produce, properties = re.findall(r"```\w+\n(.*?)```", section, re.DOTALL)
    (tmp_path / "server.properties").write_text(properties)
    key = issue("broker", None)
    monkeypatch.setenv("PABAL_SSL_CA_PEM", certificate_in(key))
    config = {"ssl.keystore.key": key, "ssl.keystore.certificate.chain": certificate_in(key)}
    server = serve(config | read_properties(tmp_path / "server.properties"), "SASL_SSL")
    realm.kinit("alice")
    variables = {"pabal": pabal}
    exec((connect + produce).replace("kafka.example.com:9093", server.address), variables)
    with variables["cluster"] as cluster, variables["producer"] as producer:
        orders = cluster.create_topic("orders")
        producer.send("orders", "tea").result()
        assert orders.read().values == ["tea"]
