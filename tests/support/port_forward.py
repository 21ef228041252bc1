"""A port on loopback that leads to another one, which a test can change."""

import selectors
import socket
import threading
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer
from typing import Any


class PortForward(ThreadingTCPServer):
    request_queue_size = 128

    def __init__(self, target: str) -> None:
        super().__init__(("127.0.0.1", 0), BaseRequestHandler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.target = target  # Of new connections.
        self.targets_reached: list[str] = []
        self._connected = threading.Condition()
        self._generation = 0
        threading.Thread(target=self.serve_forever, args=(0.02,)).start()

    def move(self, target: str) -> None:
        """Changes the target, and ends the open connections."""
        self.target = target
        self._generation += 1

    def await_connection(self) -> None:
        """Waits until a connection has reached the present target."""
        with self._connected:
            assert self._connected.wait_for(lambda: self.target in self.targets_reached, 60)

    def finish_request(self, request: Any, _address: Any) -> None:
        generation, target = self._generation, self.target
        host, port = target.split(":")
        with (
            suppress(OSError),
            socket.create_connection((host, int(port))) as server,
            selectors.DefaultSelector() as selector,
        ):
            with self._connected:
                self.targets_reached.append(target)
                self._connected.notify_all()
            selector.register(request, selectors.EVENT_READ, server)
            selector.register(server, selectors.EVENT_READ, request)
            while generation == self._generation:
                for key, _ in selector.select(0.02):
                    data = key.fileobj.recv(65536)
                    if not data or generation != self._generation:
                        return
                    key.data.sendall(data)

    def server_close(self) -> None:
        self.shutdown()
        self._generation += 1
        super().server_close()
