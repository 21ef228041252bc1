"""The live picture of a topic, with buttons. See docs/guides/live.md.

The `actions` work on a `bench`, which has the picture's own `sender` and `members`. The sender
may play the user's rows from a `playlist`. A `session` reads the cluster into a `scene` again and
again, and `changes` says how each differs from the last. The `page` draws a scene, and the
console's widget shows it.
"""

from pabal._console.live.live_picture import LivePicture

__all__ = ["LivePicture"]
