"""Uses a cluster after gevent has replaced threads, sockets and child processes."""

from gevent import monkey

monkey.patch_all()


def main() -> None:
    import os
    import threading
    import urllib.request

    import gevent

    import pabal

    for isolation in ("thread", "process"):
        with pabal.Cluster(isolation=isolation) as cluster, cluster.producer() as producer:
            cluster.broker(0).pause()
            cluster.broker(0).resume()
            registry = cluster.registry()
            called = threading.Event()
            producer.send("orders", b"tea").add_done_callback(lambda _, event=called: event.set())
            called.wait()
            if (child := os.fork()) == 0:
                gevent.idle()  # Unlike threads, the parent's greenlets run in the child too.
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0
            with urllib.request.urlopen(f"{registry.url}/subjects") as response:
                assert response.read().strip() == b"[]"
            application = gevent.spawn(producer.send, "orders", b"milk")
            cluster.wait_until(application.successful)
            assert application.get().result().offset == 1


if __name__ == "__main__":
    main()
