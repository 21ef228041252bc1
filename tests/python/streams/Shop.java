// The first eight programs of shop.py in Kafka Streams. Arguments: the bootstrap servers and a
// directory for state. Each result goes to the topic of shop.py with the prefix "java-".

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.LogAndContinueProcessingExceptionHandler;
import org.apache.kafka.streams.kstream.Branched;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

public class Shop {
    private static final ObjectMapper MAPPER = new ObjectMapper();
    private static final Pattern WORD = Pattern.compile("\\w+");
    private static final Duration DAY = Duration.ofDays(1);

    public static void main(String[] arguments) {
        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("state.dir", arguments[1]);
        settings.put("application.id", "java");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Json.class);
        settings.put("default.dsl.store", "in_memory");
        settings.put("metric.reporters", "");
        settings.put("enable.metrics.push", false);
        settings.put("commit.interval.ms", 100);
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("processing.exception.handler",
            LogAndContinueProcessingExceptionHandler.class);
        settings.put("errors.dead.letter.queue.topic.name", "java-shop-dead");
        // Otherwise a join looks for clicks without a view only once a second, when a record comes.
        settings.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", 0);
        new KafkaStreams(programs().build(), settings).start();
    }

    private static StreamsBuilder programs() {
        var shop = new StreamsBuilder();
        KStream<String, ObjectNode> orders = shop.stream("orders");
        KStream<String, ObjectNode> clicks = shop.stream("clicks");

        shop.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
            .flatMap((key, line) -> WORD.matcher(line.toLowerCase()).results()
                .map(word -> KeyValue.pair(word.group(), row())).toList())
            .groupByKey()
            .count()
            .toStream()
            .mapValues((word, count) -> row().put("word", word).put("count", count))
            .to("java-word-counts");

        var revenue = orders.groupBy((key, order) -> order.get("shop").asText())
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(5), Duration.ofSeconds(30)))
            .aggregate(Shop::row, (key, order, sums) -> row()
                .put("revenue", number(sums, "revenue") + number(order, "amount"))
                .put("largest", Math.max(number(sums, "largest"), number(order, "amount"))));
        updates(revenue, "shop").to("java-revenue");

        var versions = Stores.persistentVersionedKeyValueStore("customers", DAY);
        KTable<String, ObjectNode> customers = shop.table("customers", Materialized.as(versions));
        orders.selectKey((key, order) -> order.get("customer").asText())
            .join(customers, (order, customer) ->
                order.deepCopy().retain("id", "amount", "country"))
            .to("java-orders-by-country");

        clicks.leftJoin(
                shop.<String, ObjectNode>stream("views"),
                (click, view) -> with(click, view, "site"),
                JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofMinutes(10)))
            .to("java-attributed-clicks");

        shop.addStateStore(Stores.keyValueStoreBuilder(
            Stores.inMemoryKeyValueStore("passed"), Serdes.String(), Serdes.Long()));
        shop.<String, ObjectNode>stream("payments")
            .process(OnceADay::new, "passed")
            .to("java-payments-once");

        var visits = clicks.groupBy((key, click) -> click.get("visitor").asText())
            .windowedBy(SessionWindows.ofInactivityGapWithNoGrace(Duration.ofMinutes(30)))
            .aggregate(
                Shop::row,
                (key, click, visit) -> joined(visit, visitOf(click.get("page").asText())),
                (key, earlier, later) -> joined(earlier, later));
        updates(visits, "visitor").to("java-visits");

        var branches = orders.split(Named.as("to-"))
            .branch((key, order) -> number(order, "amount") >= 1000, Branched.as("large"))
            .branch((key, order) -> !order.get("country").asText().equals("DE"), Branched.as("far"))
            .defaultBranch(Branched.as("rest"));
        branches.get("to-large").to("java-to-review");
        branches.get("to-far").merge(branches.get("to-rest"))
            .mapValues(order -> row()
                .put("order", number(order, "id")).put("share", 100 / number(order, "amount")))
            .to("java-invoices");

        var stock = shop.<String, ObjectNode>stream("movements")
            .groupByKey()
            .aggregate(Shop::row, (item, movement, sums) ->
                row().put("left", number(sums, "left") + number(movement, "quantity")));
        orders.leftJoin(stock, (order, sums) -> with(order, sums, "left"))
            .to("java-orders-with-stock");
        return shop;
    }

    /** Returns the updates of windows as rows like pabal's, with a key for each window. */
    private static KStream<String, ObjectNode> updates(
            KTable<Windowed<String>, ObjectNode> windows, String keyName) {
        return windows.toStream().map((key, sums) -> KeyValue.pair(
            key.toString(),
            sums == null ? null : sums.deepCopy()
                .put(keyName, key.key())
                .put("window_start", Instant.ofEpochMilli(key.window().start()).toString())
                .put("window_end", Instant.ofEpochMilli(key.window().end()).toString())));
    }

    private static ObjectNode visitOf(String page) {
        return row().put("pages", 1).put("entry", page).put("exit", page);
    }

    private static ObjectNode joined(ObjectNode earlier, ObjectNode later) {
        if (earlier.isEmpty()) return later;
        long pages = number(earlier, "pages") + number(later, "pages");
        return with(earlier, later, "exit").put("pages", pages);
    }

    /** Returns the row with a field of another one, which may be null. */
    private static ObjectNode with(ObjectNode row, ObjectNode other, String field) {
        return row.deepCopy().set(field, other == null ? null : other.get(field));
    }

    private static ObjectNode row() {
        return MAPPER.createObjectNode();
    }

    private static long number(ObjectNode row, String field) {
        return row.path(field).asLong();
    }

    private static class OnceADay
            extends ContextualProcessor<String, ObjectNode, String, ObjectNode> {
        @Override
        public void process(Record<String, ObjectNode> payment) {
            KeyValueStore<String, Long> passed = context().getStateStore("passed");
            Long last = passed.get(payment.key());
            if (last != null && payment.timestamp() < last + DAY.toMillis()) return;
            passed.put(payment.key(), payment.timestamp());
            context().forward(payment);
        }
    }

    public static class Json extends Serdes.WrapperSerde<ObjectNode> {
        public Json() {
            super((topic, row) -> row == null ? null : row.toString().getBytes(), Json::read);
        }

        private static ObjectNode read(String topic, byte[] bytes) {
            try {
                return bytes == null ? null : MAPPER.readValue(bytes, ObjectNode.class);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }
    }
}
