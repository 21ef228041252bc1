"""Sliders in JupyterLab and Chromium."""

import shutil

import pytest
from playwright.sync_api import expect, sync_playwright

from python.console.browser_test import ONLY_LOOPBACK
from python.console.live.learners import PATIENCE, LabLearner, jupyterlab

pytestmark = [pytest.mark.slow, pytest.mark.exhaustive]

CELL = "from pabal import explore\nexplore.Playground(['ann', 'bob'], partitions=4)"


def test_the_picture_stays_after_a_restart_of_the_kernel(tmp_path):
    pytest.importorskip("jupyterlab")
    if not (chromium := shutil.which("chromium")):
        pytest.skip("NOT TESTED IN A BROWSER: Chromium is not installed")
    with jupyterlab(tmp_path, [CELL]) as url, sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=chromium, args=ONLY_LOOPBACK).new_page()
        page.set_default_timeout(2000 * PATIENCE)
        page.goto(url)
        page.get_by_text("| Idle").wait_for()
        LabLearner(page).run_cell(0)
        pictures = page.locator("svg[aria-label*='4 partitions']").filter(visible=True)
        page.get_by_role("slider").first.wait_for()
        expect(pictures).to_have_count(1)

        page.evaluate("jupyterapp.commands.execute('docmanager:save')")
        page.evaluate("jupyterapp.shell.currentWidget.sessionContext.restartKernel()")
        page.reload()
        page.get_by_text("model not found").wait_for(state="attached")
        expect(page.get_by_text("model not found")).to_be_hidden()
        expect(pictures).to_have_count(1)
