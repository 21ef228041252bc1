from ._server.server import Registry as Registry
