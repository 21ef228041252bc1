"""A log handler may call a client. The client's own log lines do not make it call again forever."""

import logging
import threading
from contextlib import contextmanager, suppress

import pabal
from support.clients_world import PATIENCE, fresh


class Forwarder(logging.Handler):
    def __init__(self, forward):
        super().__init__()
        self.forward, self.depth, self.deepest = forward, 0, 0

    def emit(self, record):
        self.depth += 1
        self.deepest = max(self.deepest, self.depth)
        if self.depth < 5:  # Otherwise a failing test would not end.
            with suppress(pabal.errors.KafkaError, TimeoutError):
                self.forward(self.format(record))
        self.depth -= 1


@contextmanager
def forwarding(forward):
    logging.getLogger().addHandler(handler := Forwarder(forward))
    try:
        yield handler
    finally:
        logging.getLogger().removeHandler(handler)


def test_a_send_that_a_log_line_has_caused_logs_nothing(caplog):
    caplog.set_level(logging.INFO, "pabal")
    with pabal.Cluster() as cluster:
        cluster.broker(0).kill()

        def send(line):  # Each new producer reports the outage at once.
            with pabal.Producer(cluster.bootstrap_servers, max_block_ms=1000) as producer:
                producer.send("logs", line)

        with forwarding(send) as handler:
            logging.getLogger("shop").error("out of tea")
    assert handler.deepest == 2


def test_a_flush_that_gives_up_on_a_callback_warns_once(cluster):
    topic, is_free = cluster.create_topic(fresh()), threading.Event()
    with cluster.producer() as producer:
        with cluster.delay_response("Produce", 3600) as delay:
            producer.send(topic, "tea").add_done_callback(lambda _: is_free.wait(PATIENCE))
            delay.wait()
        producer.send(topic, "mate").result()
        with forwarding(lambda _: producer.flush(0.1)) as handler:
            logging.getLogger("shop").error("out of tea")
        is_free.set()
    assert handler.deepest == 2
