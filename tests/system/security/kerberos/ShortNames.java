import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/**
 * Applies Kafka's rules for local names. Each line of the input file has a default realm, rules and
 * principals, separated by tabs. The output file gets a line with each principal's name or REFUSED,
 * or INVALID if Kafka would not start with the rules.
 */
public class ShortNames {
    public static void main(String[] arguments) throws Exception {
        StringBuilder output = new StringBuilder();
        for (String line : Files.readAllLines(Path.of(arguments[0]), StandardCharsets.UTF_8))
            output.append(names(List.of(line.split("\t")))).append("\n");
        Files.writeString(Path.of(arguments[1]), output, StandardCharsets.UTF_8);
    }

    private static String names(List<String> fields) {
        KerberosShortNamer namer;
        try {
            List<String> rules = List.of(fields.get(1).split("\\s*,\\s*"));
            namer = KerberosShortNamer.fromUnparsedRules(fields.get(0), rules);
        } catch (IllegalArgumentException invalid) {
            return "INVALID";
        }
        return String.join("\t", fields.stream().skip(2).map(principal -> {
            try {
                return namer.shortName(KerberosName.parse(principal));
            } catch (Exception refused) {
                return "REFUSED";
            }
        }).toList());
    }
}
