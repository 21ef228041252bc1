"""pabal's deserializers let the event loop run while they wait for a registry."""

import asyncio

import pytest

from pabal.registry_client import RegistryClient, RegistryError
from pabal.schemas import AvroDeserializer
from pabal.serializers import SerializationError
from support.clients_world import PATIENCE, fresh


class RegistryInLoop(RegistryClient):
    """A registry that can answer only while the event loop runs. It has the ids 1 and 2."""

    def __init__(self):
        super().__init__("http://127.0.0.1:1")
        self.loop = asyncio.get_running_loop()

    def request(self, method, path, body=None):
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), self.loop).result(PATIENCE)
        if path.endswith("/3"):
            raise RegistryError("Schema 3 not found", 404)
        return {"schema": '"int"'}


@pytest.mark.parametrize("is_wrapped", [False, True])
@pytest.mark.parametrize("reader", ["poll", "loop", "read", "run"])
async def test_schemas_are_looked_up_outside_the_loop(cluster, reader, is_wrapped):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write([bytes([0, 0, 0, 0, schema, 2 * schema]) for schema in (1, 1, 2, 3)])
    avro, values = AvroDeserializer(registry=RegistryInLoop()), []
    deserializer = (lambda data: int(avro(data))) if is_wrapped else avro

    async def keep(record):
        values.append(record.value)

    consumer = cluster.aio.consumer(topic, since="earliest", value_deserializer=deserializer)
    with pytest.raises(SerializationError, match=r"offset 3 .* not found"):
        async with consumer:
            while reader == "poll":
                values += [record.value for record in await consumer.poll(PATIENCE)]
            if reader == "run":
                await consumer.run(keep)
            async for record in consumer.read() if reader == "read" else consumer:
                await keep(record)
    assert values == [1, 1, 2]
