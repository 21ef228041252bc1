"""The live picture in JupyterLab and Chromium, used with the mouse alone."""

import shutil

import nbformat
import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect, sync_playwright

from python.console.browser_test import ONLY_LOOPBACK
from python.console.live.experiences import EXPERIENCES, a_failover
from python.console.live.learners import PATIENCE, LabLearner, jupyterlab

pytestmark = [pytest.mark.slow, pytest.mark.exhaustive]

CELLS = [
    "import os, pabal, threading\ncluster = pabal.Cluster(brokers=3)",
    "cluster.create_topic('orders', replace=True).live('readers')",
    "cluster.wait_until(lambda: 'pabal-live' not in str(threading.enumerate()))\nprint('quiet')",
    "cluster.topic('orders').write(['tea'], keys=['bob'])\n"
    "_ = cluster.wait_until(lambda: os.path.exists('go on'), timeout=300)",
]
LONG_CELL = """() => {
  const notebook = jupyterapp.shell.currentWidget.content;
  const sources = [...Array(20).fill("#\\n".repeat(30)), "# the end"];
  const cells = sources.map((source) => ({ cell_type: "code", source }));
  notebook.model.sharedModel.insertCells(notebook.widgets.length, cells);
  return notebook.scrollToItem(notebook.widgets.length - 1);
}"""


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    pytest.importorskip("jupyterlab")
    if not (chromium := shutil.which("chromium")):
        pytest.skip("NOT TESTED IN A BROWSER: Chromium is not installed")
    folder = tmp_path_factory.mktemp("lab")
    with jupyterlab(folder, CELLS) as url, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=ONLY_LOOPBACK)
        page = browser.new_page(viewport={"width": 1366, "height": 1000})
        page.set_default_timeout(2000 * PATIENCE)
        page.goto(url)
        page.get_by_text("| Idle").wait_for()
        learner = LabLearner(page)
        learner.run_cell(0)
        yield learner, folder / "live.ipynb"


@pytest.fixture
def learner(lab):
    """Runs the picture's cell again, which has to undo what the last test has left."""
    learner, trouble = lab[0], []
    learner.page.on("pageerror", lambda error: trouble.append(error.stack))
    learner.run_cell(1)
    yield learner
    assert trouble == []
    expect(learner.page.locator("[data-mime-type$=stderr]")).to_have_count(0)


@pytest.mark.parametrize("experience", EXPERIENCES)
def test_a_learner_sees(learner, experience):
    experience(learner)
    learner.click("Kill broker 0")


@pytest.mark.parametrize("theme", ["Light", "Dark"])
def test_records_travel_in_a_legible_picture(learner, theme):
    learner.command("apputils:change-theme", theme=f"JupyterLab {theme}")
    expect(learner.page.locator("body")).to_have_attribute(
        "data-jp-theme-name", f"JupyterLab {theme}"
    )
    learner.click("Add a consumer to readers")
    learner.click("1/s", within="keep sending")
    learner.picture.locator(".travelling").first.wait_for()
    learner.click("off", within="keep sending")
    learner.page.wait_for_function("document.getAnimations().length == 0")
    found = Axe().run(learner.page, context=".pabal-console.live").response["violations"]
    assert [violation for violation in found if violation["impact"] != "moderate"] == []


def test_a_saved_notebook_has_a_still_picture(learner, lab):
    a_failover(learner)
    expect(learner.page.locator(".pabal-console.still")).to_contain_text("is in sync")
    learner.page.evaluate("jupyterapp.commands.execute('docmanager:save')")
    still = nbformat.read(lab[1], as_version=4).cells[1].outputs[-1].data["text/html"]
    assert "now leads partition 0" in still
    assert "<button" not in still


def test_enter_twice_adds_one_partition(learner):
    learner.picture.get_by_role("button", name="Add a partition").focus()
    for _ in range(2):
        learner.page.keyboard.press("Enter")
    learner.send("ann")
    learner.sees("ann: acknowledged")
    assert learner.sees(r"(\d) partitions")[1] == "2"


def test_the_picture_moves_while_a_cell_runs_and_says_that_a_click_waits(learner, lab):
    learner.page.evaluate("jupyterapp.shell.currentWidget.content.activeCellIndex = 3")
    learner.command("notebook:run-cell")
    learner.sees("leader bob 0")
    learner.send("ann")
    learner.sees("Waiting for the kernel")
    lab[1].with_name("go on").touch()
    learner.sees("leader bob 0 ann 1")
    expect(learner.picture).not_to_contain_text("Waiting for the kernel")


def test_the_picture_outlasts_scrolling_and_moving_its_cell(learner):
    learner.click("Add a consumer to readers")
    learner.command("notebook:move-cell-down")
    learner.command("notebook:move-cell-up")
    learner.page.evaluate(LONG_CELL)
    learner.page.get_by_text("the end").last.wait_for()
    learner.page.wait_for_timeout(5000)  # Longer than a picture waits for a viewer.
    learner.page.evaluate("jupyterapp.shell.currentWidget.content.scrollToItem(1)")
    learner.send("ann")
    learner.sees("partition position commit lag 0 1 - 1")


def test_a_reloaded_page_says_that_saving_keeps_an_older_picture(learner):
    learner.sees("partition 0 leader")
    learner.page.evaluate("jupyterapp.commands.execute('docmanager:save')")
    learner.page.reload()
    learner.sees("After a reload, saving keeps an older picture")


def test_deleting_the_output_ends_the_picture(learner):
    learner.click("Add a consumer to readers")
    learner.command("notebook:clear-all-cell-outputs")
    learner.run_cell(2)
    expect(learner.page.locator(".jp-OutputArea-output")).to_have_text("quiet")
