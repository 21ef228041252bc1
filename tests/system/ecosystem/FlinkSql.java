// Runs a file of Flink SQL on a cluster inside this JVM. Arguments: the file, and then settings of
// Flink as NAME=VALUE.

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.regex.Pattern;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;

public class FlinkSql {
    // Flink leaves this statement to its SQL clients.
    private static final Pattern SET = Pattern.compile("SET '(.+)' = '(.+)'");

    public static void main(String[] arguments) throws Exception {
        var settings = new Configuration();
        for (var setting : Arrays.copyOfRange(arguments, 1, arguments.length)) {
            var parts = setting.split("=", 2);
            settings.setString(parts[0], parts[1]);
        }
        var tables = TableEnvironment.create(settings);
        for (var statement : Files.readString(Path.of(arguments[0])).split(";\\s*")) {
            var set = SET.matcher(statement);
            if (set.matches()) {
                tables.getConfig().set(set.group(1), set.group(2));
            } else {
                tables.executeSql(statement).await();
            }
        }
    }
}
