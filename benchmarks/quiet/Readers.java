// The readers of programs.py with Kafka's Java client. The arguments are those after CLIENT.

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Readers {
    static final int PATIENCE_SECONDS = 120;
    static final BlockingQueue<Long> delays = new LinkedBlockingQueue<>();

    static void startMember(String servers, String group, List<String> topics) {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", servers, "group.id", group, "auto.offset.reset", "earliest");
        Thread thread = new Thread(() -> {
            var text = new StringDeserializer();
            var consumer = new KafkaConsumer<>(config, text, text);
            consumer.subscribe(topics);
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1)))
                    delays.add(System.nanoTime() - Long.parseLong(record.value()));
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    static void report(int count) throws InterruptedException {
        long[] taken = new long[count];
        for (int index = 0; index < count; index++) {
            Long delay = delays.poll(PATIENCE_SECONDS, TimeUnit.SECONDS);
            if (delay == null)
                throw new IllegalStateException(index + " of " + count + " records have arrived");
            taken[index] = delay;
        }
        Arrays.sort(taken);
        System.out.println(taken[count / 2] / 1e6 + " " + taken[(int) (count * 0.99)] / 1e6);
    }

    public static void main(String[] arguments) throws InterruptedException {
        String servers = arguments[0];
        int groupCount = Integer.parseInt(arguments[1]);
        int idleCount = Integer.parseInt(arguments[2]);
        String idleTopic = arguments[3];
        List<String> topics = List.of(arguments).subList(4, arguments.length);
        for (int index = 0; index < groupCount; index++)
            startMember(servers, UUID.randomUUID().toString(), topics);
        for (int index = 0; index < idleCount; index++)
            startMember(servers, idleTopic, List.of(idleTopic));
        for (var lines = new Scanner(System.in); lines.hasNextInt();)
            report(lines.nextInt() * groupCount);
    }
}
