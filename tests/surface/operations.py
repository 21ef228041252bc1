"""Lists what links, queues, faults, search and the console offer besides exported names."""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator

import pabal
from pabal.console.pages import ROUTES
from pabal.faults.catalog import REQUESTS
from pabal.search.language import parse
from surface.exposition import metrics_in
from surface.routes import Interface

# The brokers have no table of these, so each one is set.
LINK_SETTINGS = {
    "bytes.per.second": "1000000",
    "deleted.visits": "true",
    "interval.ms": "100",
    "paused": "true",
    "sasl.mechanism": "PLAIN",
    "sasl.oauthbearer.client.credentials.client.id": "copier",
    "sasl.oauthbearer.client.credentials.client.secret": "secret",
    "sasl.oauthbearer.scope": "kafka",
    "sasl.password": "secret",
    "sasl.username": "copier",
    "security.protocol": "PLAINTEXT",
    "ssl.truststore.type": "PEM",
}
# Each form of the language once.
FILTERS = (
    '"tea" in value and "trace" in headers',
    "10 <= amount < 20 or not amount != 5",
    "coupon is None",
    'country in ["KR", "JP"] and country not in ["DE"]',
    'customer.country == items[-1].origin or value["unit price"] > 1.10',
    r'key == b"\x00\x2a" or key.id == 7 or headers["trace"] == "a"',
    'name.lower().startswith("a") or name.upper().endswith("A") or name.contains("a")',
    r'name.matches(r"^A\d+") and len(items) > 0',
    'partition == 0 and offset > 5 and timestamp >= "2026-11-21T10:00"',
    "price * count + 1 - 2 / 3 % 4 > 100",
)


def operations_lines(cluster: pabal.Cluster) -> Iterator[str]:
    """Yields their settings, metrics, headers, variables, routes, requests and filters."""
    yield from _links(cluster)
    yield from _queues(cluster)
    yield from _console(cluster)
    found = pabal.search.search(cluster.bootstrap_servers, "mails", "offset == 0")
    yield from (f"python pabal.search.Found.{name}" for name in vars(found) if name[0] != "_")
    for kind in REQUESTS.values():
        yield f"fault {kind.name}"
        yield from (f"fault {kind.name} by {subject}" for subject in kind.subjects.split())
    for text in FILTERS:
        parse(text)
        yield f"filter {text}"


def _links(source: pabal.Cluster) -> Iterator[str]:
    source.create_topic("linked")
    with pabal.Cluster() as target, target.admin() as admin:
        link = target.link(source, topics="linked", groups="kitchen", name="NAME")
        link.wait_until_in_sync()
        yield from metrics_in(target.broker(0).metrics())
        yield from _topic_settings(target)
        for change in (link.pause, link.resume, link.promote):
            change()
            yield from _topic_settings(target)
        yield from _topic_settings(source)
        given = {f"pabal.link.NAME.{name}": value for name, value in LINK_SETTINGS.items()}
        admin.alter_configs("broker", "", given)
        names = admin.describe_configs("broker", "")
        yield from (f"setting link {name}" for name in names if name.startswith("pabal.link."))


def _topic_settings(cluster: pabal.Cluster) -> Iterator[str]:
    with cluster.admin() as admin:
        entries = admin.describe_configs("topic", "linked")
    yield from (f"setting topic {name}" for name in entries if name.startswith("pabal.link"))
    yield f"setting topic pabal.link.state accepts {entries['pabal.link.state'].value}"


def _queues(cluster: pabal.Cluster) -> Iterator[str]:
    with cluster.producer() as producer:
        producer.send("mails", b"hello", key="ann").result(30)
    words = "queue work mails --group senders --dead-letters --until-empty -b"
    worker = [sys.executable, "-m", "pabal", *words.split(), cluster.bootstrap_servers]
    rejects = ["sh", "-c", "env | grep ^PABAL_JOB; exit 65"]
    printed = subprocess.check_output([*worker, "--", *rejects], text=True, timeout=120)
    yield from (f"variable {name}" for name in re.findall(r"PABAL_JOB\w+", printed))
    with cluster.consumer("dlq.senders", auto_offset_reset="earliest") as consumer:
        yield from (f"header queues {name}" for name, _ in consumer.poll(30)[0].headers)
    yield from metrics_in(cluster.broker(0).metrics())


def _console(cluster: pabal.Cluster) -> Iterator[str]:
    http = Interface("console")
    with http.watching(), cluster.console():
        # Only its own page asks for the files, which may change with it.
        yield from (line for line in http.lines if "." not in line)
    yield from (f"route console #/{re.sub(r'{[^}]*}', '{}', page)}" for page in ROUTES)
