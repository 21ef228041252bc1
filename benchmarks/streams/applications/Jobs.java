// The jobs in Kafka Streams. `Application` in ../systems.py describes input and output.

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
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
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.WindowStore;

public class Jobs {
    record Order(
        long id, String customer, String item, long cups, long amount, boolean paid, String note) {}
    record Customer(String name, String country) {}
    record Large(long id, long amount) {}
    record Located(long id, long amount, String country) {}
    record Sums(long count, long total) {}
    record Minute(long count, long total, long start) {}

    private static final ObjectMapper MAPPER = new ObjectMapper();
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
            var topology = topology(
                task.get("job").asText(), task.get("id").asText(), task.get("source").asText());
            try (var streams = new KafkaStreams(topology, settings(arguments[0], task))) {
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

    private static Properties settings(String servers, JsonNode task) {
        var settings = new Properties();
        settings.put("bootstrap.servers", servers);
        settings.put("application.id", task.get("id").asText());
        settings.put("group.instance.id", "only");  // A restart does not wait for the old session.
        settings.put("statestore.cache.max.bytes", 256 << 20);
        settings.put("producer.batch.size", 256 << 10);
        for (var setting : task.get("settings").properties()) {
            settings.put(setting.getKey().replace('_', '.'), setting.getValue().asText());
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
