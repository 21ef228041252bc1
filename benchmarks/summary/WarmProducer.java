// Kafka's Java producer with its default settings, and almost no other work. Each line of the input
// describes one run, so that later runs find the JVM warm:
//
//   BOOTSTRAP TOPIC PRODUCERS HAS_KEYS VALUE_BYTES RECORDS_OF_EACH
//
// The answer is the seconds from the first record until the last acknowledgement.

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class WarmProducer implements Callable<Void> {
    record Load(String bootstrap, String topic, int producers, boolean hasKeys, int valueBytes,
            int count) {}

    final Load load;
    final byte[] value;
    final KafkaProducer<byte[], byte[]> producer;

    // Returns once the producer has its connection and its id.
    WarmProducer(Load load) throws Exception {
        this.load = load;
        value = new byte[load.valueBytes()];
        new Random(0).nextBytes(value);
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", load.bootstrap()),
                new ByteArraySerializer(), new ByteArraySerializer());
        producer.send(new ProducerRecord<>(load.topic(), value)).get();
    }

    @Override
    public Void call() throws Exception {
        var failure = new AtomicReference<Exception>();
        Callback check = (metadata, error) -> {
            if (error != null) failure.set(error);
        };
        for (int number = 0; number < load.count(); number++) {
            byte[] key = load.hasKeys() ? ByteBuffer.allocate(4).putInt(number).array() : null;
            producer.send(new ProducerRecord<>(load.topic(), key, value), check);
        }
        producer.flush();
        if (failure.get() != null) throw failure.get();
        return null;
    }

    static double seconds(Load load) throws Exception {
        List<WarmProducer> all = new ArrayList<>();
        try (var threads = Executors.newCachedThreadPool()) {
            while (all.size() < load.producers()) all.add(new WarmProducer(load));
            long began = System.nanoTime();
            for (var done : threads.invokeAll(all)) done.get();
            return (System.nanoTime() - began) / 1e9;
        } finally {
            all.forEach(one -> one.producer.close());
        }
    }

    public static void main(String[] unused) throws Exception {
        for (var words = new Scanner(System.in); words.hasNext();) {
            System.out.println(seconds(new Load(words.next(), words.next(), words.nextInt(),
                    words.nextBoolean(), words.nextInt(), words.nextInt())));
        }
    }
}
