"""Runs the clients of Load.java, and compares what they read with what was acknowledged."""

import subprocess
import threading
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

from pabal._protocol.properties import properties_text
from system.passage.releases import Release

SOURCE = Path(__file__).with_name("Load.java")
TOPICS = ("shop-orders", "shop-payments")
WRITERS = ("producer", "transactions", "admin")


@contextmanager
def running_load(cluster, records_per_second=5):
    """Yields a `Load` whose groups are stable."""
    for topic in TOPICS:
        cluster.create_topic(topic)
    if "share" in cluster.layout.groups:
        cluster.admin.alter_configs("group", "shop-share", {"share.auto.offset.reset": "earliest"})
    command = Release().java(cluster.directory / "load.log")
    command += [f"-Dpause.ms={1000 // records_per_second}", SOURCE]
    for user in ("shop", "admin"):
        settings = {"bootstrap.servers": cluster.bootstrap_servers, **cluster.logins.for_java(user)}
        command.append(file := cluster.directory / f"{user}.properties")
        file.write_text(properties_text(settings))
    with subprocess.Popen(
        [*command, *cluster.layout.groups],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        load = Load(cluster, process)
        listener = threading.Thread(target=load.listen)
        listener.start()
        try:
            load.await_progress()
            yield load
        finally:
            process.kill()
            listener.join()


class Load:
    """``events`` has the client, the event and the rest of each printed line."""

    def __init__(self, cluster, process):
        self.events = []
        self._cluster = cluster
        self._process = process
        self._groups = [kind for kind in cluster.layout.groups if kind != "share"]
        self._has_queue = "share" in cluster.layout.groups

    def listen(self):
        for line in self._process.stdout:
            client, event, *words = line.split()
            self.events.append((client, event, " ".join(words)))

    def select(self, event, client="", since=0):
        """Returns the texts of an event, of the clients whose names begin with ``client``."""
        events = self.events[since:]
        return [text for name, kind, text in events if kind == event and name.startswith(client)]

    def await_progress(self):
        """Waits until each client has worked again, and each group has read what was written."""
        since = len(self.events)
        awaited = [("wrote", "producer"), ("wrote", "transactions"), ("answered", "admin")]
        awaited += [("read", f"{group}-{member}") for group in self._groups for member in (1, 2)]
        for event, client in awaited:
            self._until(lambda e=event, c=client: self.select(e, c, since), f"{client} is stuck")
        for group in self._groups:
            self._await_read(group, self.select("wrote"))

    def finish(self):
        """Ends the writers, and asserts that every reader got exactly their committed records."""
        print(file=self._process.stdin, flush=True)
        self._until(lambda: len(self.select("ended")) == len(WRITERS), "a writer does not end")
        written = self.select("wrote")
        for group in self._groups:
            self._await_read(group, written)
            assert Counter(self.select("read", group)) == Counter(written), group
        if self._has_queue:
            self._await_read("share", self.select("wrote", "producer"))
            accepted = set()
            for client, event, job in self.events:
                assert client != "share" or job not in accepted, f"{job} returned after its end"
                if event == "accepted":
                    accepted.add(job)
            assert accepted

    def _await_read(self, group, records):
        self._until(lambda: {*records} <= {*self.select("read", group)}, f"{group} lacks records")

    def _until(self, condition, failure):
        def holds():
            assert self._process.poll() is None, "Load.java has exited"
            failures = self.select("failed")
            assert not failures, "\n".join(failures)
            return condition()

        self._cluster.until(holds, failure)
