import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A producer and a consumer with Java's defaults, which report like steady_clients.py. */
public class SteadyClients {
    public static void main(String[] arguments) throws InterruptedException {
        new Thread(() -> consume(arguments[0])).start();
        Map<String, Object> config = Map.of("bootstrap.servers", arguments[0]);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        while (true) {
            String now = Long.toString(System.nanoTime());
            for (int index = 0; index < 3; index++) {
                producer.send(new ProducerRecord<>("orders", index, null, now), (sent, error) -> {
                    if (error == null) report("Java-producer", sent.partition(), now);
                });
            }
            Thread.sleep(100);
        }
    }

    static void consume(String servers) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", servers, "group.id", "Java", "auto.offset.reset", "earliest");
        var text = new StringDeserializer();
        var consumer = new KafkaConsumer<>(config, text, text);
        consumer.subscribe(List.of("orders"));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1)))
                report("Java-consumer", record.partition(), record.value());
        }
    }

    static void report(String name, int index, String began) {
        System.out.print(name + " " + index + " " + began + " " + System.nanoTime() + "\n");
    }
}
