"""Two learners who only click and read: one on the rendered page, and one in JupyterLab."""

import html
import json
import os
import re
import secrets
import subprocess
import sys
from contextlib import contextmanager
from urllib.request import ProxyHandler, build_opener

import nbformat

from pabal._base import real_time
from pabal._console.live.client_cards import ADDRESS
from pabal._console.live.session import Session
from pabal._console.markup.elements import html_of
from support.kafka import free_ports

PATIENCE = 60
_RUN_CELL = """async (index) => {
  jupyterapp.shell.currentWidget.content.activeCellIndex = index;
  await jupyterapp.commands.execute("notebook:run-cell");
}"""


class Learner:
    """What both have in common."""

    def text(self):
        return " ".join(html.unescape(re.sub("<[^>]*>", " ", self.html())).split())

    def sees(self, pattern):
        """Waits until the page has this text, and returns the match."""
        for _ in real_time.attempts(real_time.monotonic() + PATIENCE, 0.05, 0.3):
            if found := re.search(pattern, self.text()):
                return found
        raise AssertionError(f"{pattern!r} does not appear in: {self.text()}")

    def leader(self):
        """The broker that leads the only partition."""
        return int(self.sees(r"broker (\d) Cut off Kill partition 0 leader")[1])


class PageLearner(Learner):
    """Submits the forms of the page as the script would."""

    def __init__(self, picture):
        self.session = Session(picture._subject)

    def tree(self):
        return self.session.render(ADDRESS)[0]

    def html(self):
        return html_of(self.tree())

    def click(self, name, within=None, **typed):
        for _ in real_time.attempts(real_time.monotonic() + PATIENCE, 0.05, 0.3):
            scope = self.tree().find(f".//*[@aria-label='{within}']") if within else self.tree()
            for form in scope.iter("form"):
                for button in form.iter("button"):
                    if button.get("aria-label", button.text) == name:
                        typed |= (
                            {button.get("name"): button.get("value")} if button.get("name") else {}
                        )
                        arguments = json.loads(form.get("data-arguments", "{}"))
                        return self.session.act(form.get("data-action"), typed | arguments)["ok"]
        raise AssertionError(f"there is no button {name!r} in: {self.text()}")

    def send(self, key, button="Send"):
        self.click(button, key=key)


class LabLearner(Learner):
    """Uses the mouse and the keyboard."""

    def __init__(self, page):
        self.page = page
        self.picture = page.locator(".pabal-console.live").last

    def html(self):
        return self.picture.inner_html()

    def click(self, name, within=None):
        scope = self.picture.get_by_role("group", name=within) if within else self.picture
        scope.get_by_role("button", name=name, exact=True).first.click()

    def send(self, key, button="Send"):
        self.picture.get_by_label("key", exact=True).fill(key)
        self.click(button)

    def run_cell(self, index):
        self.page.evaluate(_RUN_CELL, index)

    def command(self, name, **arguments):
        script = "([name, given]) => { jupyterapp.commands.execute(name, given) }"
        self.page.evaluate(script, [name, arguments])


@contextmanager
def jupyterlab(folder, cells):
    """Yields the address of a notebook with these cells."""
    notebook = nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, cells)))
    notebook.metadata.kernelspec = {"name": "python3", "display_name": "Python 3"}
    nbformat.write(notebook, folder / "live.ipynb")
    (port,), token = free_ports(1), secrets.token_hex()
    homes = ("JUPYTER_CONFIG_DIR", "JUPYTER_DATA_DIR", "JUPYTER_RUNTIME_DIR", "IPYTHONDIR")
    command = [
        *(sys.executable, "-m", "jupyterlab", "--no-browser", "--allow-root", "--ip=127.0.0.1"),
        *(f"--port={port}", f"--IdentityProvider.token={token}", "--log-level=ERROR"),
        "--expose-app-in-browser",
        # These three would ask servers on the internet.
        "--LabApp.news_url=None",
        "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate",
        "--LabApp.extension_manager=readonly",
    ]
    environment = os.environ | {name: str(folder / ".jupyter") for name in homes}
    with subprocess.Popen(command, cwd=folder, env=environment) as server:
        try:
            opener, origin = build_opener(ProxyHandler({})), f"http://127.0.0.1:{port}"
            for _ in real_time.attempts(real_time.monotonic() + 3 * PATIENCE, 0.2, 1):
                try:
                    opener.open(f"{origin}/api").close()
                    break
                except OSError:
                    assert server.poll() is None
            yield f"{origin}/lab/tree/live.ipynb?token={token}"
        finally:
            server.terminate()
