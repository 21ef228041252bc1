"""The line that shows the progress of long work."""

import io
import sys
import threading

import pytest

from pabal._base import display


class Terminal(io.StringIO):
    def isatty(self):
        return True


def shown_on(stream, *beside, delay=0):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "stderr", stream)
        patch.setattr(display, "_PROGRESS_DELAY", delay)
        patch.setattr(display, "_PROGRESS_INTERVAL", 0)
        with display.progress_line(*beside) as show:
            show(0.5, "{3} of 6\n")
            show(None, "done")
    return stream.getvalue()


def test_each_text_replaces_the_last_and_the_end_erases_it():
    *_, half, done, blank, end = shown_on(Terminal()).split("\r")
    assert half == f"|{'#' * 15:30}| {{3}} of 6\\n"
    assert done == "done".ljust(len(half))
    assert (blank, end) == ("    ", "")
    assert not any("tqdm" in type(thread).__module__ for thread in threading.enumerate())


def test_a_log_quick_work_and_a_terminal_in_use_get_no_line():
    assert shown_on(io.StringIO()) == ""
    assert shown_on(Terminal(), delay=3600) == ""
    assert shown_on(Terminal(), Terminal()) == ""
