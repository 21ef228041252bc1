"""A request over TLS is answered wherever its records and its packets end."""

import random
import socket
import ssl
import struct
from contextlib import suppress
from itertools import pairwise

from system.security.tls_clients import INLINE, TRUSTED, connect


def api_versions(client_id):
    request = struct.pack(">hhih", 18, 0, 0, len(client_id)) + client_id
    return struct.pack(">i", len(request)) + request


def pieces(data, draw):
    """Cuts near both ends, where a miscounted rest would go unnoticed, and in between."""
    size = len(data)
    cuts = [draw.randrange(40), draw.randrange(size), size - draw.randrange(40)]
    ends = [0, *sorted(min(max(cut, 0), size) for cut in cuts), size]
    return [data[start:end] for start, end in pairwise(ends) if start < end]


def test_a_request_that_arrives_in_pieces_is_answered(serve):
    server = serve("SSL", {**INLINE, "pabal.shards": "1"})
    draw = random.Random(1)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = ssl.create_default_context(cadata=TRUSTED)
    tls = context.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    with socket.create_connection(("127.0.0.1", server.port), 30) as line, connect(server) as other:
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def complete(step):
            while True:
                with suppress(ssl.SSLWantReadError):
                    return step()
                line.sendall(outgoing.read())
                received = line.recv(65536)
                assert received
                incoming.write(received)

        complete(tls.do_handshake)
        for _ in range(100):
            for part in pieces(api_versions(b"x" * draw.randrange(30_000)), draw):
                tls.write(part)
            for packet in pieces(outgoing.read(), draw):
                line.sendall(packet)
                # When the shard has answered another client, it has seen this packet.
                other.sendall(api_versions(b""))
                assert other.recv(65536)
            assert complete(lambda: tls.read(65536))[4:10] == bytes(6)  # Its id, and no error.
