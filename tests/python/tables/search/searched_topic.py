"""A topic of its own for one test, with the clients that fill and search it."""

from contextlib import ExitStack

import pabal
from pabal.search import Found, Search
from support.clients_world import fresh


class Shelf(ExitStack):
    """Closes its clients at the end of the test."""

    def __init__(self, servers):
        super().__init__()
        self.servers = servers
        self.topic = fresh("orders")
        self.admin = self.enter_context(pabal.Admin(servers))
        self.producer = self.enter_context(pabal.Producer(servers, linger_ms=0))

    def create(self, partitions=1, **config):
        config = {name.replace("_", "."): value for name, value in config.items()}
        self.admin.create_topic(self.topic, partitions, config={"retention.ms": -1} | config)
        return self

    def send(self, value, **arguments):
        return self.producer.send(self.topic, value, **arguments)

    def fill(self, values, **arguments):
        self.producer.send_many(self.topic, values, **arguments).result()

    def open(self, *where, **options):
        return Search(self.servers, self.topic, *where, **options)

    def search(self, *where, **options):
        search = self.open(*where, **options)
        return Found(list(search), search.report)


def numbers(records):
    return [int(record.value) for record in records]
