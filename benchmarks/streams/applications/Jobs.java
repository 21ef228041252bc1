// The jobs in Kafka Streams. `Application` in ../systems.py describes input and output.

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.RocksDBConfigSetter;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.Cache;
import org.rocksdb.LRUCache;
import org.rocksdb.Options;
import org.rocksdb.WriteBufferManager;

public class Jobs {
    record Order(
        long id, String customer, String item, long cups, long amount, boolean paid, String note) {}
    record Customer(String name, String country) {}
    record Large(long id, long amount) {}
    record Located(long id, long amount, String country) {}
    record Sums(long count, long total) {}
    record Minute(long count, long total, long start) {}
    record Payment(long id, long amount) {}
    record Price(long price) {}
    record Priced(long id, long price) {}
    record Total(long total) {}

    private static final ObjectMapper MAPPER = new ObjectMapper();
    private static final String STORE = "state";  // ../large_state.py writes its changelog.
    private static final Serde<String> KEY = Serdes.String();
    // State is read and written for each record, so it is not JSON.
    private static final Serde<Sums> SUMS = Serdes.serdeFrom(
        (topic, sums) -> ByteBuffer.allocate(16).putLong(sums.count).putLong(sums.total).array(),
        (topic, bytes) -> {
            var buffer = ByteBuffer.wrap(bytes);
            return new Sums(buffer.getLong(), buffer.getLong());
        });

    public static void main(String[] arguments) throws IOException {
        var lines = new Scanner(System.in);
        System.out.println("ready");
        while (lines.hasNextLine()) {
            var task = MAPPER.readTree(lines.nextLine());
            var job = task.get("job").asText();
            var id = task.get("id").asText();
            var source = task.get("source").asText();
            var topology = job.startsWith("keys ")
                ? topologyWithKeys(job, id, source, task.get("within_ms").asLong())
                : topology(job, id, source);
            try (var streams = new KafkaStreams(topology, settings(arguments[0], task))) {
                // A job that has failed must not pass for a slow one.
                streams.setUncaughtExceptionHandler(error -> {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                    return null;
                });
                streams.start();
                lines.nextLine();
            }
            System.out.println("ready");
        }
    }

    private static Topology topology(String job, String id, String source) {
        var builder = new StreamsBuilder();
        var orders = builder.stream(source, Consumed.with(KEY, json(Order.class)));
        switch (job) {
            case "map" -> orders
                .filter((key, order) -> order.amount >= 500)
                .mapValues(order -> new Large(order.id, order.amount))
                .to(id, Produced.with(KEY, json(Large.class)));
            // With the default retention, each minute of the input would open another RocksDB.
            case "window" -> orders
                .groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
                .aggregate(
                    () -> new Sums(0, 0),
                    (key, order, sums) -> new Sums(sums.count + 1, sums.total + order.amount),
                    Materialized.<String, Sums, WindowStore<Bytes, byte[]>>with(KEY, SUMS)
                        .withRetention(Duration.ofDays(1)))
                .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
                .toStream()
                .map((key, sums) -> KeyValue.pair(
                    key.key(), new Minute(sums.count, sums.total, key.window().start())))
                .to(id, Produced.with(KEY, json(Minute.class)));
            case "join" -> orders
                .join(
                    builder.table("customers", Consumed.with(KEY, json(Customer.class))),
                    (order, customer) -> new Located(order.id, order.amount, customer.country))
                .to(id, Produced.with(KEY, json(Located.class)));
            default -> throw new IllegalArgumentException("unknown job " + job);
        }
        return builder.build();
    }

    // Windows use onWindowClose, because the buffer of suppress is not within the memory bound.
    private static Topology topologyWithKeys(String job, String id, String source, long withinMs) {
        var builder = new StreamsBuilder();
        var payments = builder.stream(source, Consumed.with(KEY, json(Payment.class)));
        var prices = Consumed.with(KEY, json(Price.class));
        var priced = Produced.with(KEY, json(Priced.class));
        var hour = Duration.ofHours(1);
        var day = Duration.ofDays(1);
        switch (job) {
            case "keys sum" -> writeTotals(id, payments
                .groupByKey()
                .aggregate(() -> 0L, Jobs::add, Materialized
                    .<String, Long, KeyValueStore<Bytes, byte[]>>as(STORE)
                    .withKeySerde(KEY)
                    .withValueSerde(Serdes.Long()))
                .toStream());
            case "keys window" -> writeTotals(id, payments
                .groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(hour))
                .emitStrategy(EmitStrategy.onWindowClose())
                .aggregate(() -> 0L, Jobs::add, Materialized
                    .<String, Long, WindowStore<Bytes, byte[]>>with(KEY, Serdes.Long())
                    .withRetention(day))
                .toStream((window, total) -> window.key()));
            case "keys session" -> writeTotals(id, payments
                .groupByKey()
                .windowedBy(SessionWindows.ofInactivityGapWithNoGrace(hour))
                .emitStrategy(EmitStrategy.onWindowClose())
                .aggregate(() -> 0L, Jobs::add, (key, one, other) -> one + other, Materialized
                    .<String, Long, SessionStore<Bytes, byte[]>>as(STORE)
                    .withKeySerde(KEY)
                    .withValueSerde(Serdes.Long())
                    .withRetention(day))
                .toStream((window, total) -> window.key()));
            case "keys unique" -> {
                var store = Stores.persistentKeyValueStore("seen");
                builder.addStateStore(Stores
                    .keyValueStoreBuilder(store, KEY, Serdes.Long())
                    .withCachingEnabled());
                payments
                    .processValues(Unique::new, "seen")
                    .to(id, Produced.with(KEY, json(Payment.class)));
            }
            case "keys lookup" -> payments
                .join(builder.table(source + "-lookup", prices, Materialized.as(STORE)), Jobs::priced)
                .to(id, priced);
            case "keys join" -> payments
                .join(
                    builder.stream(source + "-join", prices),
                    Jobs::priced,
                    JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofMillis(withinMs)),
                    StreamJoined.with(KEY, json(Payment.class), json(Price.class)))
                .to(id, priced);
            default -> throw new IllegalArgumentException("unknown job " + job);
        }
        return builder.build();
    }

    private static Long add(String key, Payment payment, Long total) {
        return total + payment.amount;
    }

    private static Priced priced(Payment payment, Price price) {
        return new Priced(payment.id, price.price);
    }

    private static void writeTotals(String topic, KStream<String, Long> totals) {
        totals.mapValues(sum -> new Total(sum)).to(topic, Produced.with(KEY, json(Total.class)));
    }

    // Passes a key once a day. It never deletes a key, which spares Kafka Streams a window store.
    private static class Unique extends ContextualFixedKeyProcessor<String, Payment, Payment> {
        private KeyValueStore<String, Long> seen;

        @Override
        public void process(FixedKeyRecord<String, Payment> record) {
            if (seen == null) seen = context().getStateStore("seen");
            var passed = seen.get(record.key());
            if (passed != null && record.timestamp() - passed <= 86_400_000) return;
            seen.put(record.key(), record.timestamp());
            context().forward(record);
        }
    }

    // Keeps the blocks, indexes, filters and memtables of all stores within "rocksdb.bytes".
    public static class BoundedMemory implements RocksDBConfigSetter {
        private static Cache cache;
        private static WriteBufferManager memtables;

        @Override
        public void setConfig(String store, Options options, Map<String, Object> settings) {
            if (cache == null) {
                long bytes = Long.parseLong((String) settings.get("rocksdb.bytes"));
                cache = new LRUCache(bytes, -1, false, 0.2);
                memtables = new WriteBufferManager(bytes / 2, cache);
            }
            var table = (BlockBasedTableConfig) options.tableFormatConfig();
            table.setBlockCache(cache);
            table.setCacheIndexAndFilterBlocks(true);
            table.setCacheIndexAndFilterBlocksWithHighPriority(true);
            options.setTableFormatConfig(table);
            options.setWriteBufferManager(memtables);
        }

        @Override
        public void close(String store, Options options) {}
    }

    private static Properties settings(String servers, JsonNode task) {
        var settings = new Properties();
        settings.put("bootstrap.servers", servers);
        settings.put("application.id", task.get("id").asText());
        settings.put("group.instance.id", "only");  // A restart does not wait for the old session.
        settings.put("statestore.cache.max.bytes", 256 << 20);
        settings.put("producer.batch.size", 256 << 10);
        // By default, a record closes no window within a second of the last attempt.
        settings.put("__emit.interval.ms.kstreams.windowed.aggregation__", 0L);
        for (var setting : task.get("settings").properties()) {
            settings.put(setting.getKey().replace('_', '.'), setting.getValue().asText());
        }
        if (settings.containsKey("rocksdb.bytes")) {
            settings.put("rocksdb.config.setter", BoundedMemory.class);
        }
        return settings;
    }

    private static <T> Serde<T> json(Class<T> type) {
        var reader = MAPPER.readerFor(type);
        var writer = MAPPER.writerFor(type);
        return Serdes.serdeFrom(
            (topic, value) -> {
                try {
                    return writer.writeValueAsBytes(value);
                } catch (IOException error) {
                    throw new UncheckedIOException(error);
                }
            },
            (topic, bytes) -> {
                try {
                    return reader.readValue(bytes);
                } catch (IOException error) {
                    throw new UncheckedIOException(error);
                }
            });
    }
}
