"""The console's port, its token, and what it does when nobody looks."""

import gzip
import json
import logging
import subprocess
import sys
import threading
import time
import traceback
import urllib.error
import urllib.request
from pathlib import Path

import pytest

import pabal
from pabal._console import watch
from pabal._console.actions import ACTIONS
from pabal._console.page_request import Visit
from pabal._console.pages import ROUTES
from python.console.viewer import Viewer, text_of

PAGE = {"address": "#/", "version": ""}


def ask(console, path, message=None, **headers):
    """The status, the body and the headers of the answer."""
    data = None if message is None else json.dumps(message).encode()
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    request = urllib.request.Request(console.url.partition("/#")[0] + path, data, headers)
    try:
        response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)
    except urllib.error.HTTPError as refusal:
        response = refusal
    with response:
        return response.status, response.read().decode(), response.headers


def bearer(console):
    return "Bearer " + console.url.partition("#token=")[2]


def console_threads():
    return [one for one in threading.enumerate() if one.name == "pabal-console"]


@pytest.mark.parametrize("login", [{}, {"Authorization": "Bearer wrong"}, {"Authorization": "é"}])
def test_nothing_is_shown_or_done_without_the_token(cluster, login):
    console = cluster.console()
    kill = {"name": "kill", "fields": {"broker": "0"}}
    for path, message in (("/page", PAGE), ("/action", kill)):
        status, body, _ = ask(console, path, message, **login)
        assert (status, "with its token" in body) == (403, True)
    assert cluster.broker(0).is_running
    assert console_threads() == []


def test_a_page_is_sent_only_if_it_has_changed(cluster):
    console = cluster.console()
    asked = {"address": "#/nowhere", "version": ""}
    first = json.loads(ask(console, "/page", asked, Authorization=bearer(console))[1])
    assert "There is no such page" in first["html"]
    asked["version"] = first["version"]
    assert "html" not in json.loads(ask(console, "/page", asked, Authorization=bearer(console))[1])


def test_the_browser_is_opened_with_a_code_for_one_use(cluster, monkeypatch):
    opened = []
    monkeypatch.setattr("pabal._console.console.open_in_browser", opened.append)
    console = cluster.console()
    console.open()
    token = bearer(console).split()[1]
    assert token not in opened[0] + repr(console)
    code = {"code": opened[0].partition("#code=")[2]}
    assert json.loads(ask(console, "/token", code)[1]) == {"token": token}
    assert ask(console, "/token", code)[0] == 403


def test_a_link_that_nobody_has_followed_expires(cluster, monkeypatch):
    opened = []
    monkeypatch.setattr("pabal._console.console.open_in_browser", opened.append)
    console = cluster.console()
    console.open()
    later = time.monotonic() + 121
    monkeypatch.setattr("pabal._console.server.monotonic", lambda: later)
    status, text, _ = ask(console, "/token", {"code": opened[0].partition("#code=")[2]})
    assert status == 403
    assert "open()" in json.loads(text)["message"]
    status, text, _ = ask(console, "/page", PAGE)  # The page's next request.
    assert (status, "open()" in text) == (403, True)


def test_another_site_may_link_to_the_start_page_and_nothing_else(cluster):
    console = cluster.console()
    status, _, headers = ask(console, "/", Sec_Fetch_Site="cross-site")
    assert status == 200
    assert "script-src 'self';" in headers["Content-Security-Policy"]
    elsewhere = {"Sec_Fetch_Site": "cross-site", "Authorization": bearer(console)}
    assert ask(console, "/page", PAGE, **elsewhere)[0] == 403
    assert ask(console, "/", Host="rebound.example")[0] == 403


def test_a_read_only_console_refuses_every_action_that_writes(cluster):
    site = Viewer(cluster.console(read_only=True)).site
    writing = [name for name, action in ACTIONS.items() if action.writes]
    assert "kill" in writing
    for name in writing:
        assert "read-only" in site.act(name, {})["html"]


def test_a_remote_console_has_no_faults(cluster):
    with pabal.Console(cluster.bootstrap_servers) as console:
        viewer = Viewer(console)
        assert "Kill" not in text_of(viewer.page("#/"))
        assert not viewer.site.act("kill", {"broker": "0"})["ok"]


@pytest.mark.parametrize(
    ("name", "fields", "error"),
    [
        ("explode", {}, "there is no action"),
        ("kill", {"broker": "one"}, "broker must be a whole number"),
        ("kill", {"broker": "7"}, "7"),
        ("kill", {"broker": "0", "force": "1"}, "takes no"),
        ("delay", {"seconds": "nan"}, "seconds must be a number"),
    ],
)
def test_a_wrong_action_is_explained(viewer, name, fields, error):
    answer = viewer.site.act(name, fields)
    assert (answer["ok"], error in answer["html"]) == (False, True)


def test_looking_at_every_page_changes_nothing(cluster, viewer, caplog):
    for path in ROUTES:
        viewer.page("#/" + "/".join("0" if "{" in part else part for part in path.split("/")))
    with cluster.admin() as admin:
        assert (admin.list_topics(internal=True), admin.list_groups()) == ([], [])
    assert "has a bug" not in caplog.text


def test_a_console_without_a_viewer_asks_nothing(cluster, viewer, monkeypatch):
    assert list(cluster.requests(client_id="viewer")) == []
    viewer.page("#/")
    assert console_threads()
    monkeypatch.setattr(watch, "_UNWATCHED_SECONDS", 0.05)
    viewer.site.refresh()
    cluster.wait_until(lambda: not console_threads())


def test_the_console_of_a_cluster_does_not_use_up_its_faults(cluster):
    fault = cluster.fail("Metadata", error="LeaderNotAvailable")
    Viewer(cluster.console()).page("#/")
    assert fault.fired == 0


@pytest.mark.parametrize(
    ("broken", "kept"),
    [("pages.overview._changes", "Brokers up"), ("pages.overview.fault_panels", "Security")],
    ids=["panel", "page"],
)
def test_a_bug_leaves_the_rest_and_is_logged_once(viewer, monkeypatch, caplog, broken, kept):
    monkeypatch.setattr(f"pabal._console.{broken}", lambda visit: 1 / 0)
    viewer.expects_bugs = True
    for _ in range(3):
        assert "a bug in pabal" in text_of(viewer.page("#/", until=kept))
    assert [one.exc_info[0] for one in caplog.records] == [ZeroDivisionError]


def test_an_error_that_stays_on_a_page_does_not_keep_earlier_renderings(viewer):
    @watch.subject(every=None)
    def failing(reading):
        raise ValueError("no")

    visit = Visit("#/", viewer.site.source, viewer.site._watch, 30)
    for _ in range(100):
        visit.panel("", lambda: visit.get(failing))
    assert len(traceback.extract_tb(visit.peek(failing).error.__traceback__)) < 10


def test_a_subject_that_is_ending_is_read_anew(viewer, monkeypatch):
    counts, is_ending, may_end = iter(range(9)), threading.Event(), threading.Event()

    @watch.subject(every=60)
    def count(reading):
        reading._clients.callback(lambda: (is_ending.set(), may_end.wait(30)))
        return next(counts)

    monkeypatch.setattr(watch, "_UNWATCHED_SECONDS", 0.01)
    assert viewer.site._watch.look(count, (), 0.5).value == 0
    is_ending.wait()
    again = viewer.site._watch.look(count, (), 5).value
    may_end.set()
    assert again == 1


def test_closing_does_not_wait_for_a_paused_broker(cluster):
    console = cluster.console()
    cluster.broker(0).pause()
    assert not Viewer(console).site.render("#/").is_complete
    console.close()
    cluster.wait_until(lambda: not console_threads(), timeout=5)
    with pytest.raises(pabal.errors.PabalError, match="closed"):
        console.view()


def test_closing_does_not_wait_for_a_reading_that_it_cannot_end(viewer, monkeypatch):
    released = threading.Event()
    monkeypatch.setattr(watch, "_CLOSING_SECONDS", 0.01)
    viewer.site._watch.look(watch.subject(every=60)(lambda reading: released.wait(20)), (), 0.1)
    viewer.site.close()
    (still_reading,) = console_threads()
    released.set()
    still_reading.join()


def test_an_address_that_others_can_reach_gets_a_warning(cluster, caplog, monkeypatch):
    monkeypatch.setattr("pabal._console.server.is_loopback", lambda host: False)
    with caplog.at_level(logging.WARNING):
        cluster.console()
    assert "has no TLS" in caplog.text


def test_the_files_of_the_page_are_small():
    files = (Path(pabal._console.__file__).parent / "static").rglob("*.*")
    assert len(gzip.compress(b"".join(path.read_bytes() for path in files))) < 50_000


def test_a_cluster_imports_neither_the_console_nor_asyncio():
    program = "import pabal, sys; pabal.Cluster().close(); print(*sys.modules)"
    imported = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert {"pabal.cluster", "pabal._console", "asyncio"} & set(imported) == {"pabal.cluster"}


def test_closing_ends_the_wait_for_a_reading_that_will_not_come(viewer):
    watched, began, released = viewer.site._watch, threading.Event(), threading.Event()

    @watch.subject(every=60)
    def slow(reading):
        began.set()
        released.wait()

    class Release:
        def close(self):
            released.set()

    viewer.site.source.kept(lambda source: Release())
    watched.look(slow, (), 0)
    began.wait()
    watched.hurry()
    waiting = threading.Thread(target=watched.look, args=(slow, (), 600), daemon=True)
    waiting.start()
    watched.close()
    waiting.join(30)
    assert not waiting.is_alive()
