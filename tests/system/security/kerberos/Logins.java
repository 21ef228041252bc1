import java.nio.file.Files;
import java.nio.file.Path;
import java.security.PrivilegedExceptionAction;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import javax.security.auth.Subject;
import javax.security.auth.login.Configuration;
import javax.security.auth.login.LoginContext;
import javax.security.sasl.Sasl;
import org.apache.kafka.clients.admin.Admin;

/**
 * Logs in as Kafka's client does, or accepts a ticket as its broker does. Each line of the input
 * file has "connect" or "accept", an address or a token, and system properties as NAME=VALUE,
 * separated by tabs. The output file gets a line with the user, ACCEPTED or REFUSED.
 */
public class Logins {
    public static void main(String[] arguments) throws Exception {
        StringBuilder output = new StringBuilder();
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            List<String> fields = List.of(line.split("\t"));
            List<String[]> properties =
                fields.stream().skip(2).map(each -> each.split("=", 2)).toList();
            properties.forEach(each -> System.setProperty(each[0], each[1]));
            try {
                Configuration.getConfiguration().refresh();
                boolean connects = fields.get(0).equals("connect");
                output.append(connects ? connect(fields.get(1)) : accept(fields.get(1)));
            } catch (Exception refused) {
                output.append("REFUSED");
            }
            output.append("\n");
            properties.forEach(each -> System.clearProperty(each[0]));
        }
        Files.writeString(Path.of(arguments[1]), output);
    }

    private static String connect(String address) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", address,
            "client.dns.lookup", System.getProperty("lookup"),
            "security.protocol", "SASL_PLAINTEXT",
            "sasl.kerberos.service.name", "kafka");
        try (Admin admin = Admin.create(settings)) {
            var token = admin.createDelegationToken().delegationToken().get();
            return token.tokenInfo().owner().getName();
        }
    }

    private static String accept(String token) throws Exception {
        LoginContext login = new LoginContext("KafkaServer");
        login.login();
        PrivilegedExceptionAction<byte[]> step = () ->
            Sasl.createSaslServer("GSSAPI", "kafka", "localhost", Map.of(), callbacks -> {})
                .evaluateResponse(Base64.getDecoder().decode(token));
        Subject.doAs(login.getSubject(), step);
        return "ACCEPTED";
    }
}
