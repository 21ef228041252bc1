"""The console behind a reverse proxy. All requests go to its own port on the loopback address."""

import http.client
import json
from contextlib import closing

import pytest

import pabal

HUB = {"Host": "hub.example", "Origin": "https://hub.example", "Sec-Fetch-Site": "same-origin"}


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as cluster:
        yield cluster


def port_of(console):
    return int(repr(console).rstrip(">").rpartition(":")[2])


def status(console, headers, path="/page", method="POST"):
    login = {"Pabal-Token": console.url.partition("#token=")[2], "Authorization": "Basic proxy"}
    body = json.dumps({"address": "#/nowhere", "version": ""})
    with closing(http.client.HTTPConnection("127.0.0.1", port_of(console))) as connection:
        connection.request(method, path, body, login | headers)
        return connection.getresponse().status


@pytest.mark.parametrize(
    "options",
    [
        {"allowed_hosts": ["hub.example"]},
        {"allowed_hosts": ["https://Hub.example:443/"]},
        {"public_url": "https://hub.example/kafka"},
    ],
)
def test_a_named_proxy_is_served_and_the_guards_hold(cluster, options):
    with cluster.console(**options) as console:
        assert status(console, HUB) == 200
        for wrong in (
            {"Pabal-Token": "wrong"},
            {"Pabal-Token": ""},
            {"Origin": "https://other.example"},
            {"Origin": "https://hub.example:8443"},
            {"Sec-Fetch-Site": "same-site"},
            {"Host": "other.example", "Origin": "https://other.example"},
        ):
            assert status(console, HUB | {"X-Forwarded-Prefix": "/kafka"} | wrong) == 403, wrong


def test_a_proxy_may_keep_its_path_and_replace_the_host(cluster):
    with cluster.console(public_url="https://hub.example/kafka/") as console:
        assert console.url.startswith("https://hub.example/kafka/#token=")
        assert status(console, HUB | {"Host": "127.0.0.1"}, "/kafka/page") == 200
        after_login = {"Host": "hub.example", "Sec-Fetch-Site": "cross-site"}
        paths = ["/kafka", "/kafka/?redirects=1", "/kafka/page.js"]
        assert [status(console, after_login, one, "GET") for one in paths] == [307, 200, 403]


def test_jupyterhub_needs_no_setting(cluster, monkeypatch):
    monkeypatch.setenv("JUPYTERHUB_SERVICE_PREFIX", "/user/ann%40lab/")
    monkeypatch.setenv("JUPYTERHUB_PUBLIC_URL", "")
    with cluster.console() as console:
        prefix = f"/user/ann%40lab/proxy/{port_of(console)}"
        assert console.url.startswith(f"{prefix}/#token=")
        proxied = HUB | {"X-Forwarded-Prefix": prefix}
        assert status(console, proxied) == 200
        assert status(console, HUB) == status(console, proxied | {"Pabal-Token": "wrong"}) == 403


@pytest.mark.parametrize("url", ["", "/", "hub.example/a", "//hub.example", "https://a/?b"])
def test_a_wrong_public_url_is_refused(cluster, url):
    with pytest.raises(ValueError, match="invalid public URL"):
        cluster.console(public_url=url)
