"""The monitoring page, its alerts and its dashboard name metrics that a broker serves."""

from __future__ import annotations

import json
import re
import urllib.request
from pathlib import Path

import pytest

import pabal
from support.kafka import free_ports
from support.manual import read_page

DOCS = Path(__file__).parents[3] / "docs"
METRICS = read_page("reference/metrics")
ADVICE = METRICS.partition("### Interpreting them")[2].partition("## Stream programs")[0]
PAGE = read_page("guides/monitoring") + read_page("reference/alerts") + ADVICE
ALERTS = (DOCS / "monitoring" / "alerts.yml").read_text(encoding="utf-8")
DASHBOARD = (DOCS / "monitoring" / "dashboard.json").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def served() -> str:
    """What Prometheus reads from a broker that has refused a request, throttled a client,
    delivered a job and copied a topic."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    config = {"pabal.metrics.listener": address, "pabal.metrics.max.group.offsets": 1000}
    with pabal.Cluster(config=config, security=pabal.Security(users=["ann"])) as cluster:
        cluster.allow("ann", "produce", topic="orders")
        cluster.set_quota("ann", producer_byte_rate=1)
        with cluster.producer(user="ann") as producer:
            with pytest.raises(pabal.errors.TopicAuthorizationFailedError):
                producer.send("salaries", b"1").result()
            producer.send("orders", b"tea").result()
        with cluster.queue("orders", group="kitchen") as queue:
            queue.run(print, until_empty=True)
        with pabal.Cluster() as source:
            source.create_topic("payments")
            cluster.link(source).wait_until_in_sync()
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as response:
            return str(response.read().decode())


def test_every_metric_describes_itself(served: str) -> None:
    described = re.findall(r"^# HELP (\S+) .+\.$", served, re.MULTILINE)
    assert described == re.findall(r"^# TYPE (\S+)", served, re.MULTILINE) != []


@pytest.mark.parametrize("text", [PAGE, ALERTS, DASHBOARD], ids=["page", "alerts", "dashboard"])
def test_only_served_metrics_are_named(text: str, served: str) -> None:
    series = set(re.findall(r"^(pabal_\w+)", served, re.MULTILINE))
    families = set(re.findall(r"^# TYPE (\S+)", served, re.MULTILINE))
    assert set(re.findall(r"\bpabal_\w+", text)) <= series | families
    apis = set(re.findall(r'api=\\?"(\w+)\\?"', text))
    assert apis <= set(re.findall(r'api="(\w+)"', served))


def test_the_reference_has_every_served_metric(served: str) -> None:
    for name, text in re.findall(r"^# HELP (\S+) (.+)", served, re.MULTILINE):
        assert f"| `{name}` | {text} |" in METRICS


def test_the_page_explains_every_alert() -> None:
    rules = dict(re.findall(r"- alert: (\w+)(.*?)(?=- alert:|\Z)", ALERTS, re.DOTALL))
    assert re.findall(r"^\| `(Pabal\w+)` ", PAGE, re.MULTILINE) == list(rules)


def test_the_dashboard_can_be_imported() -> None:
    dashboard = json.loads(DASHBOARD)
    assert dashboard["title"] == "pabal"
    variables = {f"${one['name']}" for one in dashboard["templating"]["list"]}
    for panel in dashboard["panels"]:
        assert panel["datasource"]["uid"] == "${datasource}"
        for target in panel["targets"]:
            used = set(re.findall(r"\$[a-z]\w*", target["expr"]))
            assert used <= variables, panel["title"]
