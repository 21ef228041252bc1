"""Runs the examples of the README and the guides with one line changed to `Cluster.connect`.

The brokers run outside the example's process, so none of pabal's shortcuts helps it.
"""

import re
from pathlib import Path

import pytest

import pabal
from pabal.cluster import ConnectedCluster, RemoteBroker
from support.kafka import KafkaReference
from support.manual import ROOT, blocks, run_page, script_of

START = re.compile(r"pabal\.Cluster\((?:brokers=(\d))?\)")


def needs_own_brokers(script: str) -> bool:
    of_cluster = "|".join(set(dir(pabal.Cluster)) - set(dir(ConnectedCluster)))
    of_broker = "|".join(set(dir(pabal.Broker)) - {"address", "rack", *dir(RemoteBroker)})
    return bool(
        re.search(rf"cluster\.({of_cluster})\b|(broker|leader)\(.*\)\.({of_broker})", script)
    )


def before_faults(page: str) -> str:
    first = next(filter(needs_own_brokers, blocks(page, "python")), None)
    return page if first is None else page[: page.rindex("```", 0, page.index(first))]


def broker_count(page: str) -> int:
    return int(START.findall(script_of(page))[0] or 1)


def movable_pages() -> dict[str, str]:
    readme = blocks((ROOT / "README.md").read_text(encoding="utf-8"), "python")
    pages = {f"README-{at}": f"\n```python\n{code}```\n" for at, code in enumerate(readme)}
    for path in sorted((ROOT / "docs" / "guides").glob("*.md")):
        pages[path.stem] = path.read_text(encoding="utf-8")
    return {
        name: before_faults(page)
        for name, page in pages.items()
        if START.search(script_of(before_faults(page))) and "<!-- tested by" not in page
    }


PAGES = movable_pages()
NOT_ON_KAFKA = (
    *("backups", "data-centres", "migrating"),  # Only pabal takes records with their offsets.
    "queues",  # Only pabal delays a retry.
    *(name for name, page in PAGES.items() if broker_count(page) > 1),
)


def run_connected(name: str, servers: str, folder: Path) -> None:
    page = PAGES[name]
    example = next(code for code in blocks(page, "python") if START.search(code))
    changed = START.sub(f"pabal.Cluster.connect({servers!r})", example, count=1)
    run_page(page.replace(example, changed, 1), folder)


@pytest.mark.parametrize(
    "name",
    [one if "README" in one else pytest.param(one, marks=pytest.mark.exhaustive) for one in PAGES],
)
def test_on_pabal(name: str, tmp_path: Path) -> None:
    with pabal.Cluster(broker_count(PAGES[name])) as cluster:
        run_connected(name, cluster.bootstrap_servers, tmp_path)


@pytest.mark.exhaustive
@pytest.mark.reference
@pytest.mark.parametrize("name", [name for name in PAGES if name not in NOT_ON_KAFKA])
def test_on_kafka(name: str, kafka: KafkaReference, tmp_path: Path) -> None:
    # The pages print the id of their broker.
    with kafka.broker({"node.id": "0", "group.initial.rebalance.delay.ms": "0"}) as broker:
        run_connected(name, broker.bootstrap_servers, tmp_path)
