"""What users of kafka-python, confluent-kafka and data frames write, and pabal's way to say it.

These are hints for error messages, not aliases. A test checks each line against the signatures.
"""

__all__ = ["COMMANDS", "LINES", "OPTIONS", "SYNONYMS"]

# A name of pabal, and other words for it. They apply wherever that name exists.
SYNONYMS = {
    "Admin": "AdminClient KafkaAdminClient",
    "Cluster": "Kafka KafkaCluster Server",
    "Consumer": "KafkaConsumer DeserializingConsumer",
    "Producer": "KafkaProducer SerializingProducer",
    "Streams": "KafkaStreams StreamsBuilder App Application",
    "bootstrap_servers": "servers brokers broker_list address url cluster get_bootstrap_server",
    "brokers": "nodes size num_brokers n_brokers",
    "close": "stop shutdown",
    "config": "configs topic_configs settings properties",
    "data_dir": "path directory folder log_dir",
    "dry_run": "validate_only",
    "exist_ok": "if_not_exists",
    "group": "group_id consumer_group",
    "is_running": "alive is_alive is_up running",
    "key": "by partition_by key_column",
    "kill": "crash terminate",
    "limit": "n n_rows nrows count max_records max_rows num_messages max_messages",
    "partitions": "num_partitions n_partitions partition_count",
    "replication_factor": "replicas replication rf",
    "retry_delay": "backoff retry_backoff countdown delay",
    "since": "start start_offset offset from_offset from_ after auto_offset_reset",
    "time": "timestamp at",
    "to": "offset position since",
    "tries": "max_attempts attempts max_retries retries max_tries max_deliveries",
    "until": "end end_offset stop before to",
    "value_deserializer": "deserializer decoder format value_format",
    "value_serializer": "serializer encoder format value_format",
    "where": "filter query predicate",
}

# An option of the command line, and what Kafka's tools and kcat call it.
OPTIONS = {
    "--bootstrap-server HOST:PORT": "--broker --brokers --broker-list --server --servers",
    "--since earliest": "--from-beginning --beginning --earliest",
    "--since POSITION": "--from --offset --start -o",
    "--partition NUMBER": "-p",
    "--where FILTER": "--filter --grep",
    "--limit COUNT": "--max-messages --max-rows --count -c",
    "--header NAME=VALUE": "--headers",
}

# A subcommand, and other words for it.
COMMANDS = {"clear": "empty purge truncate"}

_ELSEWHERE = 'pabal.Cluster.connect("host:9092")'
_SEND = 'producer.send("orders", b"tea", key="table-7")'
_DELETE_BEFORE = 'admin.delete_records({("orders", 0): 5})  # Those before offset 5.'
_RESET_ONE = 'group.reset("orders", to=42, partitions=[0])'
_CALLBACK = 'producer.send("orders", b"tea").add_done_callback(print)'
_DELAY = 'job.release("too many requests", delay="30s")'
_CAPTURE = 'cluster.worker().create("shop", pabal.connect.SqliteSource("shop.db"))'
_SINK = 'flow.to("out"); worker.create("copy", pabal.connect.{}, topics=["out"])'
_COPY_RETENTION = 'cluster.topic("orders").config.update(retention="1h")  # On the copy.'
_FLOW = {
    _SINK.format('SqliteSink("reports.db")'): "sink_database write_database to_sql",
    _SINK.format('DeltaSink("lake", mode="upsert")'): "sink_delta write_delta",
    _SINK.format('ParquetSink("files")'): "sink_parquet write_parquet",
    'flow.to("out")': "sink write to_topic output",
    'flow.group_by("shop")': "groupby group_by_key",
    "flow.head(5)": "show",
    "flow.merge(other)": "union union_all concat vstack",
}
_COLLECT = 'flow.to("out"); program.run(until="end"); cluster.topic("out").to_polars({})'
_DEPLOYING = {
    "pabal_application.restart()": "restart deploy redeploy",
    "pabal_application.add_instance()": "add_instance scale",
}
_ADVISE = 'pabal.explore.advise(rows, keys=["shop", "guest"], partitions=[3, 6])'
_SPREAD = 'pabal.explore.spread([row["guest"] for row in rows], partitions=6)'
_SAVE = '.save("keys.svg")  # A notebook draws the result itself.'
_RECORD_COUNT = "topic.partition(0).count()  # Records; topic.size_bytes() has a topic's bytes."
_FRAMES = "collect to_polars to_pandas to_arrow"

# By class or method: the right line, and the attributes or keywords that are guesses at it.
LINES = {
    "pabal": {
        'cluster.create_topic("orders", partitions=3)': "NewTopic create_topic",
        'cluster.topic("orders").to_polars()': "read_topic read_kafka scan_kafka topic",
        "pabal.aio.Consumer": "AIOKafkaConsumer AsyncConsumer",
        "pabal.aio.Producer": "AIOKafkaProducer AsyncProducer",
        "pabal.errors.KafkaError": "KafkaError KafkaException",
        _ELSEWHERE: "Client KafkaClient RemoteCluster open",
        "cluster.registry().url": "Registry SchemaRegistry",
        "from pabal.streams import col": "col",
        _DELAY: "Retry RetryAfter",
        _CAPTURE: "capture cdc",
        'pabal.explore.partition_for("ann", partitions=3)': "partition_for",
    },
    "pabal.connect": {_ELSEWHERE: "__call__"},
    "pabal.explore": {
        _ADVISE: "recommend suggest compare_keys",
        _SPREAD: "skew hot_keys distribution histogram simulate",
        "pabal.explore.add_partitions(keys, before=3, after=4)": (
            "resize repartition moved_keys moves"
        ),
    },
    "compare": {f"{_ADVISE}  # compare() compares partitioners.": "by"},
    "spread": {_SPREAD: "key by column"},
    "Spread": {"spread.hottest": "hot_keys top_keys", f"spread{_SAVE}": "plot"},
    "Growth": {f"growth{_SAVE}": "plot"},
    "Examination": {
        "topic.plot()": "plot",
    },
    "Cluster": {
        'pabal.backup(cluster, "folder")': "backup back_up",
        'pabal.restore("folder", cluster)': "restore",
        'cluster.create_topic("orders").write("orders.csv")': "load",
        'cluster.topic("orders").write([{"id": 1}])': "send produce publish write",
        'cluster.topic("orders").read()': "consume read records messages",
        'cluster.topic("orders").add_partitions(total=6)': "add_partitions create_partitions",
        "cluster.topics()": "list_topics",
        _CAPTURE: "capture cdc connector connectors create_connector source sink",
        "cluster.link(source)": "mirror replicate create_link",
        "cluster.groups()": "list_groups consumer_groups list_consumer_groups",
        'cluster.group("kitchen").lag': "lag",
        "cluster.aio.producer()": "async_producer aio_producer aproducer",
        'cluster.aio.consumer("orders")': "async_consumer aio_consumer aconsumer",
        "cluster.broker(0).kill()": "kill kill_broker",
        "cluster.broker(0).stop()": "stop_broker",
        "cluster.broker(0).restart()": "restart restart_broker start_broker",
        "cluster.partition([0], [1, 2])": "cut isolate split",
        'cluster.topic("orders")': "__getitem__",
        '"orders" in cluster.topics()': "__contains__ has_topic topic_exists",
        'cluster.topic("orders").describe()': "describe_topic",
        'cluster.topic("orders").wait_for(3)': "wait_for wait_for_messages wait_for_records",
        'cluster.group("kitchen").delete()': "delete_group",
        'cluster.group("kitchen").summary()': "describe_group",
        'cluster.group("kitchen").reset(to="earliest")': "reset_offsets reset_group",
        "cluster.admin().describe_cluster()": "describe info metadata status",
        'cluster.admin().describe_configs("broker", 0)': "config settings",
        'cluster.admin().undelete_topic("orders")': "undelete undelete_topic",
        "cluster.admin().elect_leaders()": "elect_leaders",
        "cluster.broker(0).address": "host port",
        "cluster.registry().url": "schema_registry schema_registry_url registry_url",
        'cluster.application(["python", "app.py"])': "run spawn",
        'cluster.lose_response("Produce")': "drop_response lose",
        'cluster.fail("Produce", error="NotEnoughReplicas")': "inject inject_fault fail_request",
    },
    "Applications": {
        'pabal_application(["python", "app.py"])': "start run spawn launch",
        'pabal_application(["python", "app.py"]).stop()': "stop terminate",
        'pabal_application(["python", "app.py"]).wait()': "wait",
        "pabal_application.crash()": "kill",
        **_DEPLOYING,
    },
    "Applications.__call__": {
        'pabal_application(["python", "app.py"], "--verbose")': "command cmd args target",
        "pabal_application.add_instance()": "instances replicas",
    },
    "Application": {
        'cluster.group("kitchen").wait_until_listening()': "wait_until_ready wait_until_listening",
        "application.output": "stdout stderr logs",
        "application.stop()": "terminate",
        **_DEPLOYING,
    },
    "pabal_faults": {
        'pabal_application(["python", "app.py"], crashes=True, deploys=True)  # The defaults.': (
            "crash crashes kill deploy deploys deployment deployments"
        ),
        'pabal_application(["python", "app.py"], alone=True, restarts=2)': "alone restarts",
        "pytest.mark.pabal_cluster(brokers=3)": "brokers",
    },
    "fixtures": {
        'pabal_application(["python", "app.py"])': "pabal_app pabal_service pabal_process",
        "pabal_cluster.producer()": "pabal_producer",
        "pabal_cluster.consumer(pabal_topic)": "pabal_consumer",
        "pabal_cluster.admin()": "pabal_admin",
    },
    "Cluster.__init__": {
        _ELSEWHERE: "bootstrap_servers servers address",
        'pabal.Cluster(config={"num.partitions": 3})': "partitions num_partitions",
        'cluster.create_topic("orders", partitions=3)': "topics",
        "cluster.registry().url": "registry schema_registry",
    },
    "Cluster.link": {_COPY_RETENTION: "config topic_config retention"},
    "Cluster.topic": {
        'cluster.create_topic("orders", partitions=3, exist_ok=True)': "partitions create config",
    },
    "Cluster.create_topic": {
        'cluster.create_topic("orders", retention="7d")': "retention_ms ttl",
        'cluster.create_topic("orders", compact=True)': "compacted cleanup_policy",
    },
    "Rows": {
        "topic.read().to_polars()": "to_frame to_df pl",
        "topic.read().to_pandas()": "df",
        "topic.read().values": "to_dicts to_list",
    },
    "Topic": {
        'pabal.explore.advise(topic, work="20ms")': "advise",
        "pabal.explore.examine(topic)": "examine",
        'topic.write([{"id": 1}], key="id")': (
            "send send_many produce publish append insert put load from_polars from_pandas"
        ),
        "topic.read()": "consume poll records messages rows to_list to_dicts iter_rows",
        'topic.read("amount > 100")': "filter where query find",
        "{row.key: row.value for row in topic.read(latest=True)}": "latest to_dict",
        "topic.to_polars()": ("df pl to_df to_frame to_dataframe collect select group_by sort"),
        "topic.scan_polars()": "lazy scan",
        "topic.schema": "dtypes columns",
        'topic.write([None], keys=["ann"])': "delete_key delete_keys remove_key tombstone",
        'topic.to_parquet("orders.parquet")': "write_parquet export",
        'topic.to_csv("orders.csv")': "write_csv",
        "topic.count()": "height num_records",
        "topic.count(), len(topic.schema)": "shape",
        "topic.size_bytes()  # Or topic.count() for the number of records.": "size",
        "topic.size_bytes()": "nbytes disk_usage estimated_size",
        "topic.tail(5)": "last show peek",
        "topic.clear()": "truncate purge",
        "topic.count() == 0  # To delete all records, write topic.clear().": "empty",
        _DELETE_BEFORE: "delete_records delete_before trim",
        'topic.config["max.message.bytes"] = 2_000_000': "alter alter_config set_config configure",
        'topic.config["retention.ms"]': "retention retention_ms",
        "topic.add_partitions(total=6)": "resize repartition set_partitions create_partitions",
        "topic.offsets()": "watermarks",
        "[start for start, end in topic.offsets()]": "beginning_offsets start_offsets",
        "[end for start, end in topic.offsets()]": "end_offsets high_watermarks",
        "topic.partition(0).replicas": "replicas",
        "[partition.leader for partition in topic.describe()]": "leaders",
        'topic.to_polars()["partition"].value_counts()': "counts distribution",
        "pabal.explore.examine(topic).skew": "skew",
        'topic.to_polars(metadata=False).write_ndjson("orders.jsonl")  # Only the values. '
        "`pabal consume --json` also keeps keys and headers.": "to_json to_jsonl write_ndjson",
        'topic.write("orders.csv")': "from_csv from_parquet read_csv read_parquet write_file",
        'cluster.topic("copy").write(topic)  # Pass the partitioner= of its producers.': (
            "copy copy_to"
        ),
        'topic.read()[0] or topic.tail(5) or topic.to_polars()["amount"]': "__getitem__",
        "topic.read().keys": "keys",
        "topic.read().values": "values",
        'duckdb.sql("select * from topic")': "sql",
        '"orders" in cluster.topics()': "exists",
        'cluster.group("kitchen").lag': "lag",
        "topic.count() == 0": "is_empty",
        "topic.assert_count(0)": "assert_empty assert_no_messages assert_no_records",
        'topic.wait_for(where="amount > 100")': "assert_contains expect wait_until",
        "topic.partition(0).isr": "isr",
        "cluster.wait_until_in_sync()": "wait_until_in_sync",
        "cluster.consumer(topic)": "consumer subscribe follow",
        'topic.read(key="ann", latest=True) or topic.read(partition=0, since=7, limit=1)': (
            "get lookup"
        ),
        "topic.head(1)": "first take",
        "topic.to_polars().sample(5)": "sample",
        "topic.groups()": "consumers consumer_groups readers",
    },
    "TopicConfig": {
        'topic.config["max.message.bytes"] = 2_000_000': "set alter",
        'topic.config["retention.ms"]': "retention retention_ms",
        'del topic.config["retention.ms"]': "pop reset delete",
    },
    "Topic.clear": {_DELETE_BEFORE: "before until offset partition"},
    "Topic.__setattr__": {
        'topic.config["retention.ms"] = "7d"': "config retention retention_ms",
        'topic.config["cleanup.policy"] = "compact"': "cleanup_policy compact compacted",
        "topic.add_partitions(total=6)": "partitions num_partitions",
        'cluster.balance(replication_factors={"orders": 3})': "replication_factor",
    },
    "AsyncioClients": {'await cluster.topic("orders").aio.read()': "topic"},
    "PartitionState": {
        "topic.partition(0).read()": "read records messages head tail",
        "topic.partition(0).to_polars()": "to_polars to_pandas to_arrow",
        "topic.partition(0).count()": "count",
        _RECORD_COUNT: "size",
        "start, end = topic.offsets()[0]": "offsets start end start_offset end_offset",
    },
    "Partition": {
        "topic.partition(0).read()": "records messages",
        'topic.to_parquet("orders.parquet", partition=0)': "to_parquet",
        'topic.to_csv("orders.csv", partition=0)': "to_csv",
        _RECORD_COUNT: "size",
        "topic.write([1], partition=0)": "write send append",
        "start, end = topic.offsets()[0]": "offsets start end start_offset end_offset",
    },
    "AsyncTopic": {
        "async with cluster.aio.producer() as producer: ...": "send produce",
        "async with cluster.aio.consumer(topic) as consumer: ...": "poll consume",
    },
    "ReadOptions": {
        "topic.read(partition=0, since=3)": "offset start",
        'topic.read(since="earliest")': "from_beginning",
        'topic.assert_count(0, after="kitchen")  # Once that group has handled its input.': (
            "within during duration for_ quiet settle"
        ),
        'topic.wait_for(3) or topic.assert_count(0, after="kitchen")': "wait",
        "topic.tail(5)": "last newest reverse descending order",
        """topic.read('key in ["ann", "bob"]')""": "keys",
        """topic.read('headers["a"] == "b"') or topic.to_polars(columns=["headers"])""": "headers",
        'topic.to_polars(columns=["offset", "cups"])': "columns fields select",
        'topic.to_polars()["partition"].value_counts()': "by group_by",
        'topic.to_pandas().set_index("key") or topic.to_csv("orders.csv", metadata=False)': "index",
        'topic.to_polars().write_csv("orders.csv", separator=";")': "sep separator delimiter",
    },
    "Group.reset": {
        'group.reset("orders", to="earliest")': "topic topics",
        "from pabal.admin import Shift; group.reset(to=Shift(-3))": "shift shift_by by",
    },
    "Group.__setattr__": {_RESET_ONE: "offset offsets position"},
    "Group": {
        'group.reset(to="earliest")': "reset_offsets rewind seek_to_beginning",
        _RESET_ONE: "seek",
        'cluster.group("new").reset(to=group)': "copy copy_offsets copy_to clone rename",
        "group.partitions()": "offsets committed lags assignment assignments describe",
        "{(one.topic, one.partition): one.lag for one in group.partitions()}": (
            "lag_by_partition lag_per_partition partition_lag to_polars to_pandas"
        ),
        "group.lag": "total_lag",
        'cluster.rebalance("kitchen")': "rebalance trigger_rebalance force_rebalance",
        'cluster.expel("kitchen")': "expel kick evict",
        'group.reset(to="latest")': "seek_to_end",
        "group.wait_until_committed()": (
            "wait wait_for wait_for_lag wait_for_commit wait_until_caught_up wait_caught_up"
        ),
        "group.wait_until_listening(members=2)": (
            "wait_for_members wait_for_assignment wait_until_stable wait_until_ready"
        ),
    },
    "Producer": {
        _SEND: "produce publish write",
        f"{_SEND}.result()": "send_and_wait",
        'producer.send_many("orders", [b"tea", b"coffee"])': "send_batch produce_batch",
        'cluster.producer(value_serializer="json")': "send_json",
        "producer.flush()  # Only at the end: callbacks run without poll().": "poll",
        "with producer.transaction(): ...": "init_transactions",
        "producer.send_offsets(consumer)": "send_offsets_to_transaction",
        # Topic.write passes the keywords that it does not know to its producer.
        'topic.write(rows, key="id")': "by partition_by key_column",
        'topic.write(rows, time="at")': "timestamp",
        'topic.write(rows, delivery_timeout_ms="5s")': "timeout",
        "topic.clear(); topic.write(rows)": "overwrite",
        'topic.write("orders.csv", delimiter=";")': "sep separator",
        'topic.write("orders.csv", header_line=3)': "skiprows skip_rows header",
        'topic.write("orders.csv", types={"zip": "text"})': "dtype dtypes schema_overrides",
        'topic.write(["tea"], keys=["ann"])': "value values",
        "topic.write(rows)  # It appends; topic.clear() deletes the earlier records.": "mode",
        "admin.list_topics()": "list_topics",
        "async with cluster.aio.producer() as producer: ...": "__aenter__ start",
    },
    "Producer.transaction": {"producer.send_offsets(consumer)  # Within the block.": "consumer"},
    "Producer.send": {_CALLBACK: "callback on_delivery"},
    "Producer.send_many": {
        'producer.send_many("orders", values, keys=keys) or topic.write(frame, key="id")': "key",
    },
    "Consumer": {
        'consumer.poll("1s", limit=100)': "consume getmany getone fetch",
        "for record in consumer.read(): ...": "enable_partition_eof read_all stop_at_end",
        'while records := consumer.poll("2s"): ...  # Or consumer.read(), to stop at the end.': (
            "consumer_timeout_ms idle_timeout timeout"
        ),
        "consumer.run(function, batch_size=100, batch_wait=1)": "batches",
        'cluster.consumer("orders", since="earliest")': "from_beginning topic",
        'cluster.topic("orders").read(until="1h")': "until",
        'cluster.topic("orders").to_polars()': "to_polars to_pandas to_arrow",
        'consumer.assign([("orders", 0)])': "partition partitions",
        'consumer.subscribe("orders", "payments")': "topics",
        'consumer.subscribe(pattern="orders.*")': "pattern",
        "consumer.commit(wait=False)": "commit_async",
        "consumer.end_offsets()": "highwater",
        "consumer.beginning_offsets(), consumer.end_offsets()": "get_watermark_offsets",
        "admin.list_topics()": "list_topics",
        'admin.describe_topic("orders").partitions': "partitions_for_topic",
        'async with cluster.aio.consumer("orders") as consumer: ...': "__aenter__ start",
    },
    "Consumer.poll": {'consumer.poll(timeout="500ms")': "timeout_ms"},
    "Consumer.read": {'cluster.topic("orders").read(since="2h", until="1h")': "since until"},
    "Consumer.commit": {
        "consumer.commit(wait=False)": "asynchronous",
        "consumer.commit({(record.topic, record.partition): record.offset + 1})": "message",
    },
    "Consumer.subscribe": {
        'consumer.subscribe("orders", "payments")': "topics",
        'cluster.consumer("orders", group="kitchen", on_assigned=print, on_revoked=print)': (
            "listener on_assign on_revoke on_assigned on_revoked on_lost"
        ),
    },
    "Streams": {
        'program.stream("orders")': "topic source dataframe",
        "running = program.start(); running.wait_until_caught_up()": "wait_until_caught_up wait",
        "running = program.start(); running.stop()": "stop close shutdown",
        "running = program.start(); running.lag()": "lag",
    },
    "Stream": {
        **_FLOW,
        _COLLECT.format(""): _FRAMES,
        'flow.group_by("shop").window(tumbling(minutes=1), grace=30)': (
            "window group_by_dynamic rolling resample windowed_by"
        ),
    },
    "Table": {
        **_FLOW,
        _COLLECT.format("latest=True"): _FRAMES,
        'flow.select(total=col("cents").sum())': "agg sum",
    },
    "Grouped": {
        'flow.group_by("shop").agg(rows=pabal.streams.len())': "len count size",
        'flow.group_by("shop").agg(col("cents").sum())': "sum mean min max aggregate",
    },
    "Queue": {
        'cluster.topic("mails").write([{"to": "ann"}])': "put enqueue send add push submit write",
        "queue.run(function, until_empty=True)": "work process consume start",
        "queue.poll(timeout=10)": "get take pop receive",
        'cluster.topic("dlq.senders").read()  # For the group senders.': "dlq failed dead_letters",
    },
    "Link": {
        "link.promote()": "switchover switch_over cutover cut_over move",
        "link.fail_over(); link.resume(truncate=True, discard=True)": "rehearse drill",
        'link.reverse(save_to="lost")': "fail_back failback",
        'link.alter(groups="kitchen")': "move_group add_group sync_groups",
        "link.wait_until_in_sync()": "wait sync wait_until_caught_up",
        "link.status()": "lag state describe",
        "link.pause()  # Or link.delete(), to end it for good.": "close stop",
    },
    "FailOver": {"report.missing  # Or link.lost_records(), once the source is back.": "lost"},
    "Verification": {"assert link.verify()": "ok equal is_equal passed"},
    "Worker": {'worker.create("shop", connector)': "add start add_connector create_connector"},
    "Admin": {
        'pabal.Cluster.connect("host:9092").topic("orders")': "topic",
        'admin.create_topic("orders", partitions=3)': "create_topics",
        'admin.create_partitions("orders", 6)': "add_partitions",
        "admin.list_groups()": "list_consumer_groups",
        "async with cluster.aio.admin() as admin: ...": "__aenter__",
    },
}
