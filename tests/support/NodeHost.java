// Runs nodes of Kafka in one JVM, as Kafka's own tests do. Each line of the input is "start" or
// "stop", a blank, and the path of a node's properties. When that is done, a line of the output
// says "done", or what went wrong.

import java.util.HashMap;
import java.util.Scanner;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

public class NodeHost {
    public static void main(String[] arguments) {
        var results = System.out;
        System.setOut(System.err);
        var nodes = new HashMap<String, KafkaRaftServer>();
        for (var commands = new Scanner(System.in); commands.hasNextLine();) {
            var words = commands.nextLine().split(" ", 2);
            try {
                if (words[0].equals("start")) {
                    var config = KafkaConfig.fromProps(Utils.loadProps(words[1]), false);
                    nodes.put(words[1], new KafkaRaftServer(config, Time.SYSTEM));
                    nodes.get(words[1]).startup();
                } else if (nodes.containsKey(words[1])) {
                    nodes.remove(words[1]).shutdown();
                }
                results.println("done");
            } catch (Throwable failure) {
                results.println(Utils.stackTrace(failure).replace('\n', ' '));
            }
        }
        Runtime.getRuntime().halt(0);
    }
}
