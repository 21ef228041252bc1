import threading

from pabal.console.watch import subject


def test_closing_ends_the_wait_for_a_reading_that_will_not_come(viewer):
    watch, began, released = viewer.site._watch, threading.Event(), threading.Event()

    @subject(every=60)
    def slow(reading):
        began.set()
        released.wait()

    class Release:
        def close(self):
            released.set()

    viewer.site.source.kept(lambda source: Release())
    watch.look(slow, (), 0)
    began.wait()
    watch.hurry()
    waiting = threading.Thread(target=watch.look, args=(slow, (), 600), daemon=True)
    waiting.start()
    watch.close()
    waiting.join(30)
    assert not waiting.is_alive()
