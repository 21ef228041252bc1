// Runs a broker of Apache Kafka 0.10.2 and fills its log directory; README.md says with what.
// Usage: java -cp 'JARS/*' Write.java DIRECTORY

import java.io.File;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.util.*;
import kafka.admin.*;
import kafka.server.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.zookeeper.server.*;

public class Write {
    static final String ADDRESS = "127.0.0.1:29410";
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4");
    static final String MAGIC_0 = "message.format.version=0.9.0";
    static final String MAGIC_1 = "message.format.version=0.10.2";
    static final String OFFSETS = "__consumer_offsets";
    static final int BATCH_SIZE = 5;

    static KafkaServer broker;

    public static void main(String[] arguments) throws Exception {
        start(arguments[0]);
        create("magic0", 4, MAGIC_0);
        create("magic1", 4, MAGIC_1);
        create("stamped", 1, MAGIC_1, "message.timestamp.type=LogAppendTime");
        for (int codec = 0; codec < 4; codec++) {
            send("magic0", codec, codec, 0, 40);
            send("magic1", codec, codec, 0, 40);
        }
        sendInAllCodecs("stamped", 0, 20);

        create("table", 1, MAGIC_0);
        sendInAllCodecs("table", 0, 40);
        configure("table", MAGIC_1);
        sendInAllCodecs("table", 40, 80);

        create("cleaned", 1, MAGIC_0);
        sendInAllCodecs("cleaned", 0, 40);
        configure("cleaned", MAGIC_1);
        sendInAllCodecs("cleaned", 40, 80);
        configure("cleaned", "cleanup.policy=compact");
        broker.logManager().cleaner().awaitCleaned(new TopicPartition("cleaned", 0), 1, 60_000);

        create(OFFSETS, 1, MAGIC_0);
        commit("early", 7);
        commit("late", 11);
        configure(OFFSETS, MAGIC_1);
        commit("late", 23);
        broker.shutdown();
        System.exit(0);
    }

    static void start(String directory) throws Exception {
        File state = Files.createTempDirectory("zookeeper").toFile();
        var zookeeper = ServerCnxnFactory.createFactory(new InetSocketAddress("127.0.0.1", 0), 10);
        zookeeper.startup(new ZooKeeperServer(state, state, 2000));
        var config = KafkaConfig.fromProps(settings(
            "broker.id=0", "log.dirs=" + directory, "listeners=PLAINTEXT://" + ADDRESS,
            "zookeeper.connect=127.0.0.1:" + zookeeper.getLocalPort(), "log.retention.ms=-1",
            "log.segment.bytes=1024", "log.index.interval.bytes=200", "log.cleaner.backoff.ms=100",
            "offsets.topic.num.partitions=1", "offsets.topic.compression.codec=2",
            "offsets.retention.minutes=100000000"));
        broker = new KafkaServer(config, org.apache.kafka.common.utils.Time.SYSTEM,
            scala.Option.empty(), new scala.collection.mutable.ArrayBuffer<>());
        broker.startup();
    }

    static Properties settings(String... lines) {
        var settings = new Properties();
        for (String line : lines) settings.put(line.split("=")[0], line.split("=")[1]);
        return settings;
    }

    static void create(String topic, int partitions, String... lines) {
        AdminUtils.createTopic(broker.zkUtils(), topic, partitions, 1, settings(lines),
            RackAwareMode.Disabled$.MODULE$);
    }

    static void configure(String topic, String line) throws Exception {
        var log = broker.logManager().getLog(new TopicPartition(topic, 0)).get();
        var before = log.config();
        AdminUtils.changeTopicConfig(broker.zkUtils(), topic, settings(line));
        while (log.config() == before) Thread.sleep(10);
    }

    static void sendInAllCodecs(String topic, int from, int end) {
        for (int offset = from; offset < end; offset += BATCH_SIZE) {
            send(topic, 0, offset / BATCH_SIZE % 4, offset, offset + BATCH_SIZE);
        }
    }

    static void send(String topic, int partition, int codec, int from, int end) {
        var settings = settings("bootstrap.servers=" + ADDRESS, "linger.ms=60000", "retries=100",
            "compression.type=" + CODECS.get(codec));
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(settings, text, text)) {
            for (int offset = from; offset < end; offset++) {
                String key = offset % 3 == 0 ? "often" : "key " + offset % 50;
                String value = offset % 11 == 10 ? null : "value " + offset;
                // Neighbours swap their times, so that timestamps are not sorted.
                long time = 1_500_000_000_000L + (offset ^ 1) * 1000;
                producer.send(new ProducerRecord<>(topic, partition, time, key, value));
                if ((offset + 1) % BATCH_SIZE == 0) producer.flush();
            }
        }
    }

    static void commit(String group, long offset) {
        var settings = settings("bootstrap.servers=" + ADDRESS, "group.id=" + group,
            "enable.auto.commit=false");
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.subscribe(List.of("magic0"));
            while (consumer.assignment().isEmpty()) consumer.poll(100);
            for (var partition : consumer.assignment()) consumer.seek(partition, offset);
            consumer.commitSync();
        }
    }
}
