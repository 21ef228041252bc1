"""The console as an object."""

import os
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Self, Unpack

from pabal._base.arguments import Connected, flag, text
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address, located
from pabal._console.browser import open_in_browser
from pabal._console.notebook import View, Views, display_link
from pabal._console.server import Server
from pabal._console.site import Site
from pabal._console.source import Source
from pabal._console.static_pages import still_file
from pabal._host import ending, reruns
from pabal._http.proxies import hub_url
from pabal._http.server import is_loopback
from pabal.errors import PabalError
from pabal.registry._client import RegistryClient
lazy from pabal._client.settings import AdminSettings
lazy from pabal._console.local_cluster import Breakable

__all__ = ["Console"]


class Console(Connected):
    """Shows a cluster of pabal or Apache Kafka in a browser or a notebook, until it is closed.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
        Addresses of brokers, as ``host:port``.
    read_only : bool
        Refuse everything that would change the cluster.
    registry : str or pabal.registry_client.RegistryClient, optional
        The schema registry, for its subjects and to decode records.
    host, port : str, int
        Where the console listens; port 0 picks a free one.
    public_url : str, optional
        The address of a proxy in front of it, such as ``"https://example.org/kafka/"``; ``{port}``
        stands for the console's port. On JupyterHub, the default is that of jupyter-server-proxy.
    allowed_hosts : iterable of str
        Further host names by which browsers may reach it.
    cluster : Cluster, optional
        The brokers, if they belong to this process. The console then has buttons for faults.
    **config
        The settings of `Admin`. The console has the rights of this user.

    Examples
    --------
    >>> with Console(cluster.bootstrap_servers, read_only=True) as console:
    ...     console.url
    'http://127.0.0.1:.../#token=...'
    """

    def __init__(  # type: ignore[misc]  # read_only is also among the settings.
        self,
        bootstrap_servers: Address = "localhost:9092",
        *,
        read_only: bool = False,
        registry: str | RegistryClient | None = None,
        host: str = "127.0.0.1",
        port: int = 0,
        public_url: str | None = None,
        allowed_hosts: Iterable[str] = (),
        cluster: Breakable | None = None,
        **config: Unpack[AdminSettings],
    ) -> None:
        if registry is not None and not isinstance(registry, RegistryClient):
            registry = RegistryClient(text(registry, "registry"), timeout=5)
        if is_loopback(text(host, "host")) and public_url is None:
            public_url = hub_url()
        servers, settings = located(bootstrap_servers, config)
        if flag(read_only, "read_only"):
            settings["read_only"] = True
        source = Source(
            {"bootstrap_servers": servers, **settings},
            cluster=cluster,
            registry=registry,
            read_only=settings.get("read_only", False),
        )
        self._site = Site(source)
        self._views = Views(self._site)
        try:
            with reruns.replacing(self, port=port):
                self._server = Server(self._site, host, port, allowed_hosts, public_url)
        except BaseException:
            self._site.close()
            raise
        _open_consoles.add(self)
        ending.register(self, ending.Stage.CONSOLES, lambda console, _: console.close())

    @property
    def url(self) -> str:
        """The address for a browser. It contains the token, which is all that a viewer needs."""
        return self._server.url

    def open(self) -> bool:
        """Show the console in the default browser, and return whether there is one.

        In a notebook behind a proxy, the browser runs elsewhere, so this displays a link.
        """
        url = self._server.url_for_one_use()
        if self._server.is_behind_proxy and display_link(url):
            return True
        return not url.startswith("/") and open_in_browser(url)

    def view(self, page: str = "") -> View:
        """A page for a notebook, which follows the cluster, also while a cell runs.

        ``page`` is what follows ``#/`` in the browser's address. The console itself displays as
        its overview. Links and buttons need ``pip install anywidget``.

        Examples
        --------
        >>> cluster.console().view("topics/orders/keys")
        <pabal console view #/topics/orders/keys>
        """
        return View(self._views, self._place(page))

    def save(self, path: str | os.PathLike[str], *pages: str, timeout: Duration = 10.0) -> Path:
        """Write pages as they are now into one HTML file, which needs neither console nor token.

        By default these are the overview, the topics and the groups. A panel that was not read
        within ``timeout`` says so.

        Examples
        --------
        >>> cluster.console().save(cluster.data_dir / "cluster.html").name
        'cluster.html'
        """
        places = [self._place(page) for page in pages or ("", "topics", "groups")]
        document = still_file(self._site, places, seconds(timeout, "timeout"))
        Path(path).write_text(document, encoding="utf-8")
        return Path(path)

    def close(self) -> None:
        """Stop serving, and close the connections. Closing again has no effect."""
        reruns.forget(self)
        _open_consoles.discard(self)
        ending.unregister(self)
        with closing(self._server), closing(self._site):
            self._views.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _place(self, page: str) -> str:
        if self not in _open_consoles:
            raise PabalError("the console is closed")
        place = "#/" + text(page, "page").removeprefix("#").lstrip("/")
        if not self._site.has_page(place):
            raise ValueError(
                f"there is no page {page!r}; write what follows #/ in the console's address, "
                "such as 'groups' or 'topics/orders/keys'"
            )
        return place

    def _ipython_display_(self) -> None:
        self.view()._ipython_display_()

    def __repr__(self) -> str:
        return f"<pabal.Console at {self._server.origin}>"


_open_consoles: set[Console] = set()
