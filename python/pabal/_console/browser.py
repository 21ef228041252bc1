"""Opens an address in the user's browser."""

import os
import subprocess
import sys
import threading

__all__ = ["open_in_browser"]

_OPEN = "import sys, webbrowser; sys.exit(not webbrowser.open(sys.argv[1]))"
_PATIENCE = 3.0  # Seconds. The command of some browsers runs until their window is closed.


def open_in_browser(url: str) -> bool:
    """Return whether a browser was started. It gets neither the terminal nor its Ctrl-C.

    Without ``TERM``, `webbrowser` skips text-mode browsers, which cannot run the page's script.
    """
    opener = subprocess.Popen(
        [sys.executable, "-I", "-c", _OPEN, url],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env={name: value for name, value in os.environ.items() if name != "TERM"},
        start_new_session=True,
    )
    waiting = threading.Thread(target=opener.wait, daemon=True)
    waiting.start()
    waiting.join(_PATIENCE)
    return not opener.returncode
