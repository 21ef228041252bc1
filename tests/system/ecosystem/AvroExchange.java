import java.util.HexFormat;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;

/**
 * Reads a record with a newer schema, and prints it as written with that schema.
 *
 * <p>Arguments: the registry's URL, the subject, the newer schema, and the record in hex.
 */
public class AvroExchange {
    public static void main(String[] arguments) throws Exception {
        String url = arguments[0];
        String subject = arguments[1];
        Schema schema = new Schema.Parser().parse(arguments[2]);
        var reader = ConfluentRegistryAvroDeserializationSchema.forGeneric(schema, url);
        var writer = ConfluentRegistryAvroSerializationSchema.forGeneric(subject, schema, url);
        GenericRecord record = reader.deserialize(HexFormat.of().parseHex(arguments[3]));
        System.out.println(HexFormat.of().formatHex(writer.serialize(record)));
    }
}
