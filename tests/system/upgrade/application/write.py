r"""Writes the stored application, with the installed build::

    PYTHONPATH=tests python -m system.upgrade.application.write \
        tests/system/upgrade/application/format_N.tar.xz

The archive of a released format is never written again.
"""

import json
import os
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path
from unittest import mock
from urllib.request import ProxyHandler, build_opener

import pabal
from pabal import Acl
from pabal.registry_client import RegistryClient
from pabal.schemas import AvroSerializer, JsonSchemaSerializer
from system.upgrade.application import connectors, program, schemas
from system.upgrade.application.stored import CONFIG

# pabal stores absolute paths, and this one says nothing about the machine.
HERE = Path("/proc/self/cwd")
SMALL = {
    **CONFIG,
    "log.index.size.max.bytes": 4096,
    "offsets.topic.num.partitions": 2,
    "pabal.journal.bytes": 65_536,
    "transaction.state.log.num.partitions": 2,
}


def write_streams(cluster: pabal.Cluster) -> None:
    """Runs the program twice, and stops it with windows open and rows under way."""
    for topic in program.SOURCES:
        cluster.create_topic(topic, 2, config={"retention.ms": -1})
    program.send(cluster, program.PROCESSED)
    shop = program.program()
    with shop.start(cluster, state_dir=HERE / "state") as running:
        running.wait_until_caught_up()
    with shop.start(cluster, state_dir=HERE / "state") as running:
        running.wait_until_caught_up()
        # No public call pauses a repartition topic.
        for index, topic in enumerate(shop.plan().topics):
            running._core.set_paused(index, topic.kind == "repartition")
        program.send(cluster, program.UNDER_WAY)
        cluster.wait_until(lambda: running.lag()["orders", 1] == running.lag()["calls", 1] == 0)


def write_schemas(cluster: pabal.Cluster, client: RegistryClient, url: str) -> None:
    """Registers the schemas, sends records with their ids, and sets levels and a mode."""
    for subject, kind, schema, references in schemas.REGISTERED:
        client.register(subject, schema, schema_type=kind, references=references)
    client.request("DELETE", "/subjects/drafts")
    client.request("PUT", "/config", {"compatibility": "BACKWARD_TRANSITIVE"})
    client.request("PUT", "/config/sales-value", {"compatibility": "FULL"})
    client.request("PUT", "/mode/item", {"mode": "READONLY"})
    sale = AvroSerializer(
        schemas.avro_sale(schemas.CUPS), registry=url, references=schemas.AVRO_REFERENCES
    )
    with cluster.producer(value_serializer=sale) as producer:
        producer.send("sales", {"item": {"name": "tea"}, "cups": 2})
    with cluster.producer() as producer:
        visit = JsonSchemaSerializer(schemas.json_visit(), registry=url)
        value, headers = visit.with_headers({"name": "ann"}, "guests")
        producer.send("guests", value, headers=headers)


def write_connectors(cluster: pabal.Cluster, registry_url: str) -> None:
    """Copies a snapshot and some changes, and leaves one change unread in the database."""
    connectors.change_till("""
        create table sales (id integer primary key, item text, price real);
        insert into sales values (1, 'tea', 2.5), (2, 'jam', 4.25);
    """)
    connectors.enter("ann")
    connectors.enter("bob")
    with cluster.worker() as worker:
        for name, config in connectors.alone(registry_url).items():
            worker.create(name, config)
        Path("prices.csv").write_text("item;price\ntea;2,50\njam;4,25\n", encoding="utf-8")
        worker.create("prices", connectors.PRICES)
        worker.wait_until_caught_up(retries=0)
        connectors.change_till("insert into sales values (3, 'mate', 3.0)")
        worker.wait_until_caught_up(retries=0)
    connectors.change_till("insert into sales values (4, 'milk', 1.5)")
    with cluster.worker(group="hall") as worker:
        for name, config in connectors.SHARED.items():
            worker.create(name, config)
        worker.wait_until_caught_up(retries=0)
        worker.pause("usher")
    with cluster.worker(group="databases") as worker:
        url = f"{worker.serve()}/connectors"
        for name, (config, offset) in connectors.STOPPED.items():
            body = {"name": name, "config": config, "initial_state": "STOPPED"}
            build_opener(ProxyHandler({})).open(url, json.dumps(body).encode(), 30).close()
            worker.set_offsets(name, [{"partition": {}, "offset": offset}])


def write_security() -> None:
    """Adds users, ACLs and quotas. It removes the private keys, which a start makes again."""
    security = pabal.Security(tls=False)
    with (
        pabal.Cluster(data_dir=HERE / "cluster", config=SMALL, security=security) as cluster,
        cluster.admin() as admin,
    ):
        admin.set_user("alice", "tea for two")
        admin.set_user("bob", "jam today", mechanisms=["SCRAM-SHA-256"], iterations=8192)
        admin.set_user("carol", "gone tomorrow")
        admin.delete_user("carol")
        removed = Acl("bob", "write", "topic", "visits")
        admin.create_acls(
            [
                removed,
                Acl("alice", "write", "topic", "vis", pattern="prefixed"),
                Acl("alice", "all", "transactional_id", "till", host="10.0.0.0/8"),
                Acl("bob", "read", "group", "*"),
                Acl("*", "describe", "topic", "*"),
                Acl("bob", "describe", "topic", "payments", permission="deny"),
            ]
        )
        admin.delete_acls(removed)
        admin.alter_quotas({"user": "alice"}, {"producer_byte_rate": 1e6})
        admin.alter_quotas({"user": "bob", "client-id": "till"}, {"request_percentage": 12.5})
        admin.alter_quotas({"client-id": None}, {"consumer_byte_rate": 5e7})
        admin.alter_quotas({"ip": "192.0.2.7"}, {"connection_creation_rate": 10})
    shutil.rmtree("cluster/pabal-keys")


def write() -> None:
    """Writes the application into the working directory."""
    with pabal.Cluster(data_dir=HERE / "cluster", config=SMALL) as cluster:
        write_streams(cluster)
        url = cluster.registry().url
        client = RegistryClient(url)
        write_schemas(cluster, client, url)
        write_connectors(cluster, url)
        # The highest id belongs to a schema that is gone.
        client.register("mistake", "boolean")
        client.request("DELETE", "/subjects/mistake")
        client.request("DELETE", "/subjects/mistake?permanent=true")
        Path("versions.json").write_text(json.dumps(schemas.versions(client)), encoding="utf-8")
    write_security()
    # Delta's library notes the real path in the table's history, where no reader uses it.
    for path in Path("delta/_delta_log").glob("*.json"):
        path.write_bytes(path.read_bytes().replace(bytes(Path.cwd()), bytes(HERE)))


def pack(archive: Path) -> None:
    """Archives the working directory, without the names of its owners."""

    def anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        if member.name.endswith("/.reserve"):  # Random bytes, which a start writes again.
            return None
        member.uname = member.gname = ""
        member.uid = member.gid = 0
        member.mtime = int(member.mtime)
        return member

    with tarfile.open(archive, "x:xz") as packed:
        for path in sorted(Path().iterdir()):
            packed.add(path, filter=anonymous)


def main(archive: Path) -> None:
    with (
        tempfile.TemporaryDirectory() as folder,
        mock.patch("socket.gethostname", return_value="example"),
    ):
        os.chdir(folder)
        write()
        pack(archive)


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
