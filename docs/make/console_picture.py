"""Takes docs/console.png: the console's demonstration after a broker was killed. Needs Chromium."""

import shutil
from pathlib import Path

from playwright.sync_api import sync_playwright

from pabal._cli.console_demo import airport

PICTURE = Path(__file__).parents[1] / "console.png"
ONLY_LOOPBACK = ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


def main() -> None:
    with airport() as demo, sync_playwright() as playwright:
        chromium = shutil.which("chromium")
        browser = playwright.chromium.launch(executable_path=chromium, args=ONLY_LOOPBACK)
        page = browser.new_page(viewport={"width": 1280, "height": 900})
        page.goto(demo.console().url)
        page.get_by_text("Group billing").wait_for(timeout=120_000)
        page.get_by_role("group", name="Broker 2").get_by_text("Kill").click()
        page.get_by_text("took over").first.wait_for()
        page.screenshot(path=PICTURE, animations="disabled")


if __name__ == "__main__":
    main()
