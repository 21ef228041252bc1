"""Promises of the guides that their examples do not show, and the examples that need a setup."""

import re
import sys
import threading
from dataclasses import dataclass
from urllib.request import urlopen

import pytest

import pabal
from pabal.streams import TestDriver as Driver
from support.clients_world import PATIENCE, fresh, read
from support.manual import ROOT, blocks, read_page, run_page

NOT_RUN = re.compile(r"<!-- not run: [^\n]* -->\n+(```.*?```\n)", re.DOTALL)

TRACED = """
```python
import pabal
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider

trace.set_tracer_provider(TracerProvider())
cluster = pabal.Cluster()
servers = cluster.bootstrap_servers
```

{example}
```python
spans = []
with cluster, producer, orders:
    producer.send("orders", "tea").result()
    orders.run(lambda _: spans.append(trace.get_current_span()), until_empty=True)
    (record,) = cluster.topic("orders")
(span,) = spans
assert b"%016x" % span.parent.span_id in record.headers["traceparent"]
print(span.name)
```
"""


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as started:
        yield started


def test_the_example_of_tracing_passes_a_span_on(tmp_path):
    (example,) = NOT_RUN.findall(read_page("guides/services"))
    assert run_page(TRACED.format(example=example), tmp_path) == "process orders\n"


@pytest.mark.slow
def test_the_example_of_a_search_fails_as_the_guide_shows(tmp_path):
    page = read_page("guides/finding-bugs")
    (example,) = NOT_RUN.findall(page)
    application = (ROOT / "docs/examples/bugs/payments.py").read_text(encoding="utf-8")
    (repetition,) = re.findall(r"begin the test with:\s+(.*)", page)
    with pytest.raises(AssertionError, match=re.escape(repetition)):
        run_page(f"\n```python\n{application}import pytest\n```\n\n{example}", tmp_path)


def test_a_poison_pill_is_never_skipped(cluster):
    topic = cluster.create_topic(fresh())
    topic.write(["1", "not JSON", "3"])
    settings = {"group": topic.name, "since": "earliest", "value_deserializer": "json"}
    for values_before in ([1], []):  # The group's next run meets it again.
        with cluster.consumer(topic, **settings) as consumer:
            assert [record.value for record in read(consumer, len(values_before))] == values_before
            for _ in range(3):
                with pytest.raises(pabal.serializers.SerializationError, match="at offset 1"):
                    consumer.poll(PATIENCE)


@pytest.mark.parametrize(
    "inject",
    [
        lambda cluster: cluster.fail("Produce", error="InvalidRecord"),
        lambda cluster: cluster.lose_response("Produce"),
        lambda cluster: cluster.delay_response("Fetch", 60),
        lambda cluster: cluster.shorten_fetches(1),
        lambda cluster: cluster.fill_disk(),
        lambda cluster: cluster.cut_clients(),
        lambda cluster: cluster.delay_clients(60),
    ],
)
def test_faults_never_affect_the_methods_of_a_topic(pabal_cluster, pabal_topic, inject):
    fault = inject(pabal_cluster)
    pabal_topic.write(["tea", "mate"])
    assert pabal_topic.wait_for(2).values == ["tea", "mate"]
    with pabal_cluster.group(fresh()) as group:
        assert pabal_topic.read(group=group).values == ["tea", "mate"]
    assert len(pabal_topic.search('"tea" in value')) == 1
    assert not fault.fired


@pytest.mark.parametrize("moment", ["before", "after"])
def test_the_loop_with_a_transaction_serves_each_order_once(
    pabal_cluster, pabal_topic_factory, pabal_application, moment
):
    loop = blocks(read_page("guides/transactions"), "python")[-1].partition("assert")[0]
    program = (
        f"import pabal\ncluster = pabal.Cluster.connect({pabal_cluster.bootstrap_servers!r})\n"
        f"producer = cluster.producer(transactional_id='till')\n{loop}"
    )
    orders, served = pabal_topic_factory("orders"), pabal_topic_factory("served")
    orders.write(["tea"])

    def crash():
        orders.write(["mate"])
        pabal_application.crash()

    with getattr(pabal_cluster, moment)("EndTxn", do=crash):
        pabal_application([sys.executable, "-c", program]).wait()
    assert served.assert_count(2).values == ["TEA", "MATE"]


def test_a_migrated_group_neither_repeats_nor_skips_a_record():
    def take(cluster, count):
        with cluster.consumer("orders", group="tills", since="earliest") as consumer:
            return [int(next(iter(consumer)).value) for _ in range(count)]

    with pabal.Cluster() as old, pabal.Cluster() as new:
        orders = old.create_topic("orders", partitions=3)
        link = new.link(old, topics=[".*"], groups=[".*"])
        link.wait_until_in_sync()
        numbers = list(map(str, range(30)))
        orders.write(numbers, keys=numbers)
        taken = take(old, 13)
        link.wait_until_in_sync()
        assert new.group("tills").lag == 17
        assert sorted(taken + take(new, 17)) == list(range(30))


def test_a_slow_job_does_not_hold_up_its_partition(cluster):
    topic = cluster.create_topic(fresh())
    topic.write(["slow", *["quick"] * 5, "last"])
    last_has_run, overtaken = threading.Event(), []

    def work(job):
        if job.value == b"slow":
            overtaken.append(last_has_run.wait(PATIENCE))
        elif job.value == b"last":
            last_has_run.set()

    with cluster.queue(topic, group=topic.name) as queue:
        queue.run(work, concurrency=2, until_empty=True)
    assert overtaken == [True]


def test_the_console_lets_a_browser_load_nothing_from_other_hosts(cluster):
    with cluster.console() as console, urlopen(console.url, timeout=PATIENCE) as response:
        rules = [rule.split() for rule in response.headers["Content-Security-Policy"].split(";")]
    assert ["default-src", "'none'"] in rules
    assert {source for _, *sources in rules for source in sources} == {"'none'", "'self'"}


@dataclass
class Order:
    customer: str
    minute: int


def test_unique_counts_from_the_row_that_it_has_kept():
    shop = pabal.Streams("shop")
    shop.stream("orders", Order).unique("customer", within="30m").to("first")
    driver = Driver(shop, now="2026-01-01T11:00")
    for minute in (10, 30, 50):
        driver.send("orders", Order("ann", minute), at=f"2026-01-01T10:{minute}")
    assert [row["minute"] for row in driver.read("first")] == [10, 50]
