"""The four writers of dead letters, each of which handles a topic to its end with a function."""

import pabal
from python.connect.samples import Collect
from support.clients_world import fresh


class Service:
    def __init__(self, cluster, topic):
        self.cluster, self.topic, self.name = cluster, topic, fresh("billing")
        self.group, self.letters = self.name, f"dlq.{self.name}"

    def handle(self, function):
        with self.cluster.consumer(self.topic, group=self.group) as consumer:
            consumer.run(
                lambda record: function(record.value),
                tries=4,
                retry_delay="1h",
                dead_letters=True,
                until_empty=True,
            )


class Queue(Service):
    def handle(self, function):
        with self.cluster.queue(self.topic, group=self.group, retry_delay="1h") as queue:
            queue.run(lambda job: function(job.value), until_empty=True)


class Program(Service):
    def __init__(self, cluster, topic):
        super().__init__(cluster, topic)
        self.letters = f"{self.name}-dead-letters"

    def handle(self, function, **arguments):
        def step(value: bytes) -> bytes:
            function(value)
            return value

        program = self.cluster.streams(self.name, application_server="off", **arguments)
        program.stream(self.topic, bytes).map(step).to(f"{self.name}-bills")
        with program.start() as running:
            running.wait_until_caught_up()


class Sink(Service):
    def __init__(self, cluster, topic):
        super().__init__(cluster, topic)
        self.group, self.letters = f"connect-{self.name}", f"connect-{self.name}-dead-letters"

    def handle(self, function):
        sink = Collect(lambda records: [function(one.value) for one in records], batch_records=1)
        with self.cluster.worker() as worker:
            worker.create(self.name, sink, topics=[self.topic.name])
            worker.wait_until_caught_up(self.name, on_error="skip")


WRITERS = [Service, Queue, Program, Sink]


def decline(value):
    if value.startswith(b"bad"):
        raise pabal.FinalError("declined")


def handled_by(writer):
    values = []
    writer.handle(values.append)
    return sorted(values)
