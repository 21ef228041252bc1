// Works on a topic with Java's share consumer: ShareJobs PROPERTIES GROUP TOPIC COUNT [NAME=VALUE]...
// A record's value says how to acknowledge it. Prints the value and delivery count of COUNT records.

import java.io.FileReader;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareJobs {
  public static void main(String[] arguments) throws Exception {
    var settings = new Properties();
    settings.load(new FileReader(arguments[0]));
    settings.put("group.id", arguments[1]);
    settings.put("share.acknowledgement.mode", "explicit");
    for (var setting : List.of(arguments).subList(4, arguments.length)) {
      settings.put(setting.split("=")[0], setting.split("=")[1]);
    }
    var text = new StringDeserializer();
    var renewed = new HashSet<Long>();
    try (var consumer = new KafkaShareConsumer<>(settings, text, text)) {
      consumer.subscribe(List.of(arguments[2]));
      for (int left = Integer.parseInt(arguments[3]); left > 0; ) {
        for (var job : consumer.poll(Duration.ofMillis(100))) {
          System.out.println(job.value() + " " + job.deliveryCount().orElseThrow());
          var type = AcknowledgeType.valueOf(job.value().toUpperCase());
          boolean isDone = type == AcknowledgeType.RENEW && !renewed.add(job.offset());
          consumer.acknowledge(job, isDone ? AcknowledgeType.ACCEPT : type);
          left--;
        }
        for (var failure : consumer.commitSync().values()) {
          if (failure.isPresent()) {
            throw failure.get();
          }
        }
      }
    }
  }
}
