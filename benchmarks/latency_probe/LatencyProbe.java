// Like latency_probe.cc, but with Kafka's Java client. Each line of the input has the arguments of
// one run, so that later runs find the JVM warm; the output of a run is the same. Run it from
// source: `java -cp 'libs/*' LatencyProbe.java`.

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class LatencyProbe {
    static final Duration PATIENCE = Duration.ofSeconds(30);

    static Properties properties(String bootstrap) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        return properties;
    }

    // Returns a consumer that skips the records which the topic has already.
    static KafkaConsumer<byte[], byte[]> consumer(String bootstrap, String topic, int partitions) {
        List<TopicPartition> all = new ArrayList<>();
        for (int index = 0; index < partitions; index++) all.add(new TopicPartition(topic, index));
        KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(
                properties(bootstrap), new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(all);
        consumer.seekToEnd(all);
        all.forEach(consumer::position); // Seeking is lazy.
        return consumer;
    }

    // Returns the latency of each record, by number.
    static long[] receive(KafkaConsumer<byte[], byte[]> consumer, int total) {
        long[] taken = new long[total];
        try (consumer) {
            for (int received = 0; received < total;) {
                var records = consumer.poll(PATIENCE);
                if (records.isEmpty())
                    throw new IllegalStateException(received + " of " + total + " arrived");
                long now = System.nanoTime();
                for (var record : records) {
                    ByteBuffer stamp = ByteBuffer.wrap(record.value());
                    long due = stamp.getLong();
                    taken[(int) stamp.getLong()] = now - due;
                    received++;
                }
            }
        }
        return taken;
    }

    // Returns how far behind its schedule each record was sent.
    static long[] send(String bootstrap, String topic, int rate, int valueBytes, int total) {
        long[] late = new long[total];
        Properties properties = properties(bootstrap);
        properties.put("acks", "all");
        properties.put("linger.ms", "0");
        // With 16 KiB, the round trips of a slow broker could not keep up with one busy partition.
        properties.put("batch.size", "262144");
        AtomicReference<Exception> failure = new AtomicReference<>();
        try (KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(
                properties, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            long began = System.nanoTime();
            for (int number = 0; number < total; number++) {
                long due = began + number * 1_000_000_000L / rate;
                long now;
                while ((now = System.nanoTime()) < due) LockSupport.parkNanos(due - now);
                late[number] = now - due;
                byte[] value = new byte[valueBytes];
                ByteBuffer.wrap(value).putLong(due).putLong(number);
                producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> {
                    if (error != null) failure.set(error);
                });
            }
        }
        if (failure.get() != null) throw new IllegalStateException(failure.get());
        return late;
    }

    static void print(String what, long[] times, int uncounted) {
        long[] counted = Arrays.copyOfRange(times, uncounted, times.length);
        Arrays.sort(counted);
        StringBuilder line = new StringBuilder(what);
        for (double share : new double[] {0.5, 0.99, 0.999, 1}) {
            int index = Math.min((int) (counted.length * share), counted.length - 1);
            line.append(String.format(Locale.ROOT, " %.1f", counted[index] / 1e3));
        }
        System.out.println(line);
    }

    static void run(Scanner arguments) throws Exception {
        String bootstrap = arguments.next();
        String topic = arguments.next();
        int partitions = arguments.nextInt();
        int rate = arguments.nextInt();
        int valueBytes = arguments.nextInt();
        int uncounted = arguments.nextInt();
        int total = uncounted + arguments.nextInt();
        var consumer = consumer(bootstrap, topic, partitions);
        System.gc(); // Rather now than during the run.
        var taken = new FutureTask<>(() -> receive(consumer, total));
        new Thread(taken).start();
        long[] late = send(bootstrap, topic, rate, valueBytes, total);
        print("end-to-end", taken.get(), uncounted);
        print("late", late, uncounted);
    }

    public static void main(String[] unused) throws Exception {
        for (var lines = new Scanner(System.in); lines.hasNextLine();)
            run(new Scanner(lines.nextLine()));
    }
}
