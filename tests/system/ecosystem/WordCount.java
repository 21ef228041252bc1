// Instances of a Kafka Streams application that counts words exactly once, in one JVM. Arguments:
// the bootstrap servers, the group protocol, which is also the application id, and a directory for
// state. Each line of the input is a command, and is answered with one line:
//
//   start N       starts instance N, whose endpoint has the port N
//   stop N        stops it
//   tasks N       the numbers of its active and standby tasks, once it is running
//   count N WORD  the port of the instance that N names as the word's owner, and the count there

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;

public class WordCount {
    private static final Map<Integer, KafkaStreams> instances = new HashMap<>();

    public static void main(String[] arguments) {
        var commands = new Scanner(System.in);
        while (commands.hasNextLine()) {
            var words = commands.nextLine().split(" ");
            int number = Integer.parseInt(words[1]);
            System.out.println(switch (words[0]) {
                case "start" -> start(number, arguments[0], arguments[1], arguments[2]);
                case "stop" -> instances.remove(number).close(CloseOptions.groupMembershipOperation(
                    CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
                case "tasks" -> tasks(instances.get(number));
                default -> count(instances.get(number), words[2]);
            });
        }
        Runtime.getRuntime().halt(0);
    }

    private static boolean start(int number, String servers, String protocol, String directory) {
        var settings = new Properties();
        settings.put("bootstrap.servers", servers);
        settings.put("application.id", protocol);
        settings.put("group.protocol", protocol);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("application.server", "127.0.0.1:" + number);
        settings.put("state.dir", directory + "/" + number);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("transaction.timeout.ms", 60_000);
        // A streams group has this setting on the broker.
        if (protocol.equals("classic")) settings.put("num.standby.replicas", 1);

        var builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.as("words"))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");
        instances.put(number, new KafkaStreams(builder.build(), settings));
        instances.get(number).start();
        return true;
    }

    private static String tasks(KafkaStreams instance) {
        if (instance.state() != KafkaStreams.State.RUNNING) return instance.state().name();
        var thread = instance.metadataForLocalThreads().iterator().next();
        return thread.activeTasks().size() + " " + thread.standbyTasks().size();
    }

    private static String count(KafkaStreams instance, String word) {
        try {
            var serializer = Serdes.String().serializer();
            int owner = instance.queryMetadataForKey("counts", word, serializer).activeHost().port();
            var store = StoreQueryParameters.fromNameAndType(
                "counts", QueryableStoreTypes.<String, Long>keyValueStore());
            return owner + " " + instances.get(owner).store(store).get(word);
        } catch (RuntimeException rebalancing) {
            return rebalancing.getClass().getSimpleName();
        }
    }
}
