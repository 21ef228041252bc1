"""The console: a cluster in a browser or a notebook. See docs/guides/console.md.

A `watch` takes `readings` from the `source` in the background. The `pages` turn the last ones
into `markup`, and `actions` change the cluster. The `site` joins these, for the `server` and the
notebook's widget alike. The script in ``static/`` knows no page: it asks for one, and shows it.
"""

from pabal._console.console import Console

__all__ = ["Console"]
