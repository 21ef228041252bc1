// Java clients that are never restarted. Each prints what it did as "CLIENT EVENT WORD...", and
// load.py checks these lines. Any exception ends its client with the event "failed".
// Arguments: the properties of the application, those of an administrator, and kinds of group.
// A line of input ends the writers, and the end of the input ends the program.

import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Utils;

public class Load {
    static final String ORDERS = "shop-orders", PAYMENTS = "shop-payments";
    static final int PARTITIONS = 3;
    static final Duration POLL = Duration.ofSeconds(1);
    static Properties application;
    static volatile boolean isWriting = true;
    static final Set<String> unassigned = ConcurrentHashMap.newKeySet();

    interface Client {
        void run(String name) throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        application = Utils.loadProps(arguments[0]);
        for (var kind : List.of(arguments).subList(2, arguments.length)) {
            if (kind.equals("share")) start(kind, Load::work);
            else for (var member : List.of(kind + "-1", kind + "-2")) {
                unassigned.add(member);
                start(member, name -> consume(name, kind));
            }
        }
        // A commit can fail while a group is still forming, so nothing is written before.
        while (!unassigned.isEmpty()) Thread.sleep(50);
        start("producer", Load::produce);
        start("transactions", Load::transact);
        start("admin", name -> administer(name, Utils.loadProps(arguments[1])));
        while (System.in.read() >= 0) isWriting = false;
        Runtime.getRuntime().halt(0);
    }

    static void start(String name, Client client) {
        new Thread(() -> {
            try {
                client.run(name);
                print(name, "ended");
            } catch (Throwable failure) {
                print(name, "failed", Utils.stackTrace(failure).replace('\n', ' '));
            }
        }).start();
    }

    static void print(Object... words) {
        System.out.println(String.join(" ", Arrays.stream(words).map(String::valueOf).toList()));
    }

    static Properties with(Map<String, Object> own) {
        var properties = new Properties();
        properties.putAll(application);
        properties.putAll(own);
        for (var part : List.of("key", "value")) {
            properties.put(part + ".serializer", StringSerializer.class);
            properties.put(part + ".deserializer", StringDeserializer.class);
        }
        return properties;
    }

    static String entry(RecordMetadata record, String value) {
        return record.topic() + " " + record.partition() + " " + record.offset() + " " + value;
    }

    static String entry(ConsumerRecord<String, String> record) {
        return record.topic() + " " + record.partition() + " " + record.offset() + " "
            + record.value();
    }

    static void produce(String name) throws Exception {
        long pause = Long.getLong("pause.ms");
        try (var producer = new KafkaProducer<String, String>(with(Map.of()))) {
            for (int number = 0; isWriting; number++) {
                var value = "order-" + number;
                long sent = System.nanoTime();
                var order = new ProducerRecord<>(ORDERS, number % PARTITIONS, "", value);
                producer.send(order, (record, failure) -> {
                    if (failure != null) print(name, "failed", failure);
                    else print(name, "wrote", entry(record, value));
                    print(name, "waited", (System.nanoTime() - sent) / 1e9);
                });
                Thread.sleep(pause);
            }
        }
    }

    // A transaction is open nearly all the time, so each change of a coordinator meets one.
    static void transact(String name) throws Exception {
        var input = new TopicPartition(ORDERS, 0);
        try (var producer = new KafkaProducer<String, String>(
                 with(Map.of("transactional.id", "shop-cashier")));
             var group = new KafkaConsumer<>(with(Map.of("group.id", "shop-cashier")))) {
            producer.initTransactions();
            long committed = -1;
            for (int number = 1; isWriting; number++) {
                var value = "payment-" + number;
                var entries = new ArrayList<String>();
                producer.beginTransaction();
                for (int partition = 0; partition < PARTITIONS; partition++) {
                    var sent = producer.send(new ProducerRecord<>(PAYMENTS, partition, "", value));
                    entries.add(entry(sent.get(), value));
                }
                producer.sendOffsetsToTransaction(
                    Map.of(input, new OffsetAndMetadata(number)), group.groupMetadata());
                Thread.sleep(1000);
                if (number % 4 == 0) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    committed = number;
                    for (var entry : entries) print(name, "wrote", entry);
                }
                long stored = group.committed(Set.of(input)).get(input).offset();
                if (stored != committed) print(name, "failed", "offset", stored, "for", committed);
            }
        }
    }

    static void consume(String name, String protocol) throws Exception {
        var consumer = new KafkaConsumer<String, String>(with(Map.of(
            "group.id", "shop-" + protocol, "group.protocol", protocol,
            "auto.offset.reset", "earliest", "enable.auto.commit", false,
            "isolation.level", "read_committed")));
        consumer.subscribe(List.of(ORDERS, PAYMENTS), new ConsumerRebalanceListener() {
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                print(name, "rebalanced", "assigned", partitions);
                if (!partitions.isEmpty()) unassigned.remove(name);
            }

            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                print(name, "rebalanced", "revoked", partitions);
            }
        });
        while (true) {
            var records = consumer.poll(POLL);
            for (var record : records) print(name, "read", entry(record));
            if (!records.isEmpty()) consumer.commitSync();
            Thread.sleep(POLL.toMillis());
        }
    }

    // An acknowledgement fails if its partition has moved. The job is then delivered again.
    static void work(String name) throws Exception {
        var worker = new KafkaShareConsumer<String, String>(with(Map.of("group.id", "shop-share")));
        worker.subscribe(List.of(ORDERS));
        while (true) {
            var jobs = worker.poll(POLL);
            for (var job : jobs) print(name, "read", entry(job));
            worker.commitSync().forEach((partition, failure) -> {
                if (failure.isPresent()) return;
                for (var job : jobs.records(partition.topicPartition()))
                    print(name, "accepted", entry(job));
            });
            Thread.sleep(POLL.toMillis() / 2);
        }
    }

    // Brokers forward these requests, whose newest versions an older controller lacks.
    static void administer(String name, Properties properties) throws Exception {
        var unchanged = Optional.of(new NewPartitionReassignment(List.of(1, 2, 3)));
        properties.put("metadata.max.age.ms", 1000);  // Each refresh may choose another broker.
        try (var admin = Admin.create(properties)) {
            while (isWriting) {
                try {
                    admin.alterPartitionReassignments(
                        Map.of(new TopicPartition(ORDERS, 0), unchanged)).all().get();
                    admin.describeMetadataQuorum().quorumInfo().get();
                    print(name, "answered");
                } catch (ExecutionException failure) {
                    if (!(failure.getCause() instanceof RetriableException)) throw failure;
                }
                Thread.sleep(1000);
            }
        }
    }
}
