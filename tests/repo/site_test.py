"""The manual's site is complete, and its search finds the answers to common questions."""

import html
import json
import re
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from playwright.sync_api import expect

import pabal
from python.console.browser_test import page as tab  # noqa: F401
from python.console.browser_test import window  # noqa: F401
from support.site import members_of, script, searching

# What people have asked about Kafka's Python clients, and the section that answers it.
QUESTIONS = {
    "check if topic exists": "admin.html#check-if-a-topic-exists",
    "last message": "tables.html#get-the-last-message",
    "offset of last message": "tables.html#get-the-offset-of-the-last-message",
    "last N messages": "tables.html#get-the-last-message",
    "large message": "producing.html#send-large-messages",
    "messages silently dropped": "troubleshooting.html#messages-are-lost",
    "CommitFailedError": "troubleshooting.html#a-commit-fails",
    "NoBrokersAvailable": "troubleshooting.html#no-broker-is-found",
    "subscribe pattern": "consuming.html#subscribe-to-multiple-topics",
    "multiple topics": "consuming.html#subscribe-to-multiple-topics",
    "multiprocessing": "consuming.html#use-multiple-threads-or-processes",
    "thread safe": "consuming.html#use-multiple-threads-or-processes",
    "consumer lag": "monitoring.html#watch-consumer-lag",
    "consume one message": "consuming.html#consume-one-message",
    "FastAPI": "web-servers.html#fastapi",
    "commit offset": "consuming.html#commit-offsets-manually",
    "read from beginning": "admin.html#reset-a-groups-offsets",
    "delete topic": "admin.html#delete-a-topic",
    "check connection": "troubleshooting.html#check-the-connection",
    "custom partitioner": "partitioning.html#write-a-custom-partitioner",
    "rename topic": "admin.html#copy-messages",
    "kafka version": "admin.html#list-the-brokers",
    "priority": "queues.html#give-some-jobs-priority",
    "tombstone": "producing.html#send-a-tombstone",
    "request reply": "producing.html#send-a-request",
    "backpressure": "clients.html#pause-and-resume",
    "delayed message": "queues.html#send-a-delayed-message",
    "topic size": "admin.html#get-the-size-of-a-topic",
    "reconnect": "troubleshooting.html#does-a-client-reconnect",
    "synchronous send": "producing.html#send-a-message",
    "coordinator not available": "troubleshooting.html#the-group-coordinator",
    "purge topic": "admin.html#purge",
    "retain messages forever": "admin.html#change-the-retention",
    "decrease number of partitions": "admin.html#get-or-increase",
    "increase replication factor": "balancing.html#increase-or-decrease",
    "messages between two timestamps": "tables.html#get-a-message-by-its-offset",
    "consume from timestamp": "consuming.html#seek",
    "assign vs subscribe": "troubleshooting.html#what-is-the-difference-between-assign",
    "custom serializer": "formats.html#write-a-custom-serializer",
    "avro without schema registry": "formats.html#use-avro-without",
    "celery producer hangs": "troubleshooting.html#a-producer-hangs",
    "django consumer": "web-servers.html#django",
    "mock kafka consumer": "moving-tests.html#replace-testcontainers-or-mocks",
    "wait until kafka ready": "troubleshooting.html#how-do-i-wait",
    "split stream multiple topics": "streams.html#split",
    "web ui": "console.html",
    "roll back transaction": "transactions.html#abort",
    "running out of disk": "servers.html#avoid-running",
    "consume data based on timestamp": "consuming.html#seek",
    "migrate from kafka": "migrating.html",
    "lookup by key": "tables.html#look-up-a-message",
    "same message forever": "troubleshooting.html#the-consumer-gets-the-same-message",
    "send while server down": "troubleshooting.html#does-a-client-reconnect",
    "fetch interval": "troubleshooting.html#how-often-does-a-consumer-fetch",
    "consumer groups of topic": "admin.html#list-the-consumer-groups-of-a-topic",
    "rename consumer group": "admin.html#copy-a-groups-offsets",
    "dump topic to file and load": "cli.html#dump-a-topic",
    "consumer idle timeout": "consuming.html#consume-one-message",
    "count messages in topic": "admin.html#get-the-size-of-a-topic",
    "what is high watermark": "concepts.html#the-isr",
    "global table": "streams-joins.html#give-every-instance",
}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The whole site, because every page competes in the search."""
    folder = tmp_path_factory.mktemp("manual")
    website = script("website")
    website.build(folder, website.pages())
    return folder / "site"


@pytest.fixture(scope="module")
def search(site: Path):
    with searching(site) as results_of:
        yield results_of


def test_common_questions_have_their_answer_among_the_first_five_results(search) -> None:
    missed = {
        question: results[:5]
        for question, results in search(QUESTIONS).items()
        if not any(f"/{QUESTIONS[question]}" in address for address in results[:5])
    }
    assert len(missed) <= 2, missed


def test_a_query_need_not_use_the_words_of_its_answer(search) -> None:
    answers = {
        "How do I purge all my Kafka topics in Python?": "admin.html#purge",
        "kafka consumer ignoring earliest": "troubleshooting.html#the-consumer-hangs",
        "committing offsets by hand": "consuming.html#commit-offsets-manually",
        "UNKNOWN_TOPIC_OR_PARTITION": "troubleshooting.html#unknown-topic",
        "consmer lag": "monitoring.html#watch-consumer-lag",
        "tombst": "producing.html#send-a-tombstone",
        "<tombstone> & *": "producing.html#send-a-tombstone",
    }
    for query, results in search(answers).items():
        assert any(f"/{answers[query]}" in address for address in results[:5]), (query, results)


def test_a_name_of_the_api_finds_its_entry_first(search) -> None:
    names = ["Cluster", "Consumer.poll", "pabal.Topic", "send_many"]
    for name, results in search(names).items():
        assert results[0].startswith("api/") and results[0].endswith(name), (name, results)


def test_a_call_or_a_command_finds_its_entry_first(search) -> None:
    entries = {
        "consumer.close": "api/Consumer.html#pabal.Consumer.close",
        " Producer.send() ": "api/Producer.html#pabal.Producer.send",
        "pabal topic create": "reference/commands.html#pabal-topic-create",
    }
    assert {query: results[0] for query, results in search(entries).items()} == entries


def test_a_whole_name_ranks_above_its_words(site: Path, search) -> None:
    index = json.loads((site / "search.json").read_text(encoding="utf-8"))
    texts = {item["location"]: item["title"] + item["text"] for item in index["items"]}
    for name, results in search(["num.io.threads", "kafka-consumer-groups"]).items():
        assert name in texts[results[0]], (name, results)


def test_a_query_without_a_known_word_finds_nothing(search) -> None:
    queries = ["", " ? ", "xyzzyplugh", "녹차라떼", "é", "ab" * 2500]
    assert not any(search(queries).values())


@pytest.fixture
def address(site: Path):
    handler = partial(SimpleHTTPRequestHandler, directory=site)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_the_search_box_shows_and_marks_the_answer(address: str, tab) -> None:  # noqa: F811
    tab.goto(address)
    tab.locator(".md-search__button").click()
    tab.get_by_role("combobox").fill("purging a kafka topic")
    first = tab.get_by_role("option").first
    expect(first.locator("mark").first).to_have_text("Purge")
    first.click()
    expect(tab).to_have_url(re.compile("/guides/admin.html#purge"))


def test_the_menu_of_the_guides_fits_on_a_laptops_screen(address: str, tab) -> None:  # noqa: F811
    tab.set_viewport_size({"width": 1366, "height": 850})
    menu = tab.locator(".md-sidebar--primary")
    for guide in ("install", "admin", "partitioning", "testing"):
        tab.goto(f"{address}/guides/{guide}.html")
        for group in ("Start", "Scripts", "Notebooks", "Tests"):
            entry = menu.get_by_text(group, exact=True).locator("visible=true")
            expect(entry).to_be_in_viewport()


def test_the_pages_for_contributors_are_built_but_not_searched(site: Path) -> None:
    index = json.loads((site / "search.json").read_text(encoding="utf-8"))
    assert {item["path"][0] for item in index["items"]} == {
        *("Use pabal", "Build on it", "Run servers", "Reference")
    }
    assert (site / "internals" / "developing.html").exists()


def test_the_home_page_is_the_readme(site: Path) -> None:
    page = (site / "index.html").read_text(encoding="utf-8")
    assert 'id="install-run-and-test"' in page
    pictures = re.findall(r'<img[^>]* src="([^"]+)"', page)
    assert pictures and all((site / picture).exists() for picture in pictures)
    assert '<a href="contents.html">all guides and the reference</a>' in page


def test_the_python_api_is_rendered(site: Path) -> None:
    page = (site / "api" / "Cluster.html").read_text(encoding="utf-8")
    assert members_of(pabal.Cluster) <= set(re.findall(r'id="pabal\.Cluster\.(\w+)"', page))
    assert not re.search(r'<(script|link|img)[^>]*="(https?:)?//', page)

    page = (site / "api" / "Producer.html").read_text(encoding="utf-8")
    text = html.unescape(re.sub(r"<[^>]*>", "", page))
    assert "partitioner: PartitionerName | Partitioner = 'sticky', tracing" in text
