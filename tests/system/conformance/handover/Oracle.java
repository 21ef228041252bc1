// Answers questions with Kafka's own classes. The argument names the question, the input has its
// details as JSON, and so has the output.

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.RegisterControllerRecord;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.image.writer.ImageWriterOptions;
import org.apache.kafka.image.writer.RecordListWriter;
import org.apache.kafka.metadata.util.BatchFileReader;
import org.apache.kafka.server.config.ConfigSynonym;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.storage.internals.log.LogConfig;

public class Oracle {
    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        var answers = new ArrayList<Object>();
        for (var question : json.readTree(System.in)) {
            answers.add(switch (arguments[0]) {
                case "settings" -> settings();
                case "inherit" -> inherit(question);
                case "types" -> types(question.asText());
                case "encode" -> encode(question);
                case "image" -> image(question);
                default -> throw new IllegalArgumentException(arguments[0]);
            });
        }
        System.out.println(json.writeValueAsString(answers));
    }

    // The settings of topics, including the internal ones.
    private static Object settings() {
        return LogConfig.configKeys().values().stream().map(key -> Map.of(
            "name", key.name,
            "type", key.type,
            "valid", String.valueOf(key.validator),
            "synonyms", ServerTopicConfigSynonyms.ALL_TOPIC_CONFIG_SYNONYMS
                .getOrDefault(key.name, List.of()).stream().map(ConfigSynonym::name).toList()
        )).toList();
    }

    // The value that topics inherit from a broker's setting, or null if Kafka refuses that.
    private static Object inherit(JsonNode question) throws Exception {
        Properties properties = Utils.loadProps(question.get("file").asText());
        properties.put(question.get("synonym").asText(), question.get("value").asText());
        try {
            var broker = KafkaConfig.fromProps(properties, false);
            var defaults = new LogConfig(broker.extractLogConfigMap());
            var value = defaults.values().get(question.get("name").asText());
            return value.toString().replaceAll("[\\[\\]]", "");
        } catch (RuntimeException refusal) {
            return null;
        }
    }

    // The constants of an enum of record types.
    private static Object types(String name) throws Exception {
        return Class.forName(name).getEnumConstants();
    }

    // A message in its latest version. Fields that it lacks are ignored; the others have defaults.
    private static Object encode(JsonNode question) throws Exception {
        var type = Class.forName(question.get("class").asText());
        var converter = Class.forName(type.getName() + "JsonConverter");
        var message = (ApiMessage) type.getConstructor().newInstance();
        short version = message.highestSupportedVersion();
        var fields = (ObjectNode) converter.getMethod("write", type, short.class)
            .invoke(null, message, version);
        fields.setAll((ObjectNode) question.get("fields"));
        message = (ApiMessage) converter.getMethod("read", JsonNode.class, short.class)
            .invoke(null, fields, version);
        if (fields.has("unknownTag")) {
            message.unknownTaggedFields().add(new RawTaggedField(99, new byte[] {1, 2, 3}));
        }
        return List.of(message.apiKey(), MessageUtil.toVersionPrefixedBytes(version, message));
    }

    // The metadata that these segments or this snapshot have below an offset, as records.
    private static Object image(JsonNode question) throws Exception {
        long end = question.get("end").asLong();
        var image = MetadataImage.EMPTY;
        for (var file : question.get("files")) {
            try (var reader = new BatchFileReader.Builder().setPath(file.asText()).build()) {
                while (reader.hasNext()) {
                    var next = reader.next();
                    if (next.isControl() || next.batch().baseOffset() >= end) {
                        continue;
                    }
                    var delta = new MetadataDelta.Builder().setImage(image).build();
                    for (var record : next.batch()) {
                        // Kafka's loader keeps these from the image.
                        if (!record.message().getClass().getName().endsWith("TransactionRecord")) {
                            delta.replay(record.message());
                        }
                    }
                    image = delta.apply(MetadataProvenance.EMPTY);
                }
            }
        }
        var writer = new RecordListWriter();
        image.write(writer, new ImageWriterOptions.Builder(image).build());
        for (var record : writer.records()) {
            if (record.message() instanceof RegisterBrokerRecord broker) {
                broker.features().sort(Comparator.comparing(feature -> feature.name()));
            } else if (record.message() instanceof RegisterControllerRecord controller) {
                controller.features().sort(Comparator.comparing(feature -> feature.name()));
            }
        }
        return writer.records().stream().map(record -> record.message().toString()).toList();
    }
}
