import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Usage: Sender BOOTSTRAP. Sends records on command; test/oracle/refusals/senders.ts describes the lines. */
public class Sender {
  private static final Map<String, KafkaProducer<String, String>> producers = new ConcurrentHashMap<>();

  public static void main(String[] args) throws Exception {
    // The first producer loads the client's classes, which must not count as a send's wait.
    producerOf(args[0], "warm-up", 60_000).close();
    System.out.println("ready");
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      String[] words = line.split(" ");
      new Thread(() -> System.out.println(words[0] + " " + String.join(" ", send(args[0], words)))).start();
    }
  }

  private static KafkaProducer<String, String> producerOf(String bootstrap, String clientId, int timeoutMs) {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", bootstrap,
        "client.id", clientId,
        "linger.ms", 1000,
        "max.block.ms", timeoutMs,
        "request.timeout.ms", timeoutMs - 1000,
        "delivery.timeout.ms", timeoutMs);
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  private static List<String> send(String bootstrap, String[] words) {
    String topic = words[0];
    if (!producers.containsKey(topic)) producers.put(topic, producerOf(bootstrap, topic, Integer.parseInt(words[1])));
    var producer = producers.get(topic);
    List<Future<?>> pending = new ArrayList<>();
    for (String record : String.join(",", Arrays.copyOfRange(words, 2, words.length)).split(",")) {
      String[] fields = record.split(":", -1);
      String value = String.format("%-" + fields[1] + "s", fields[0]);
      pending.add(producer.send(new ProducerRecord<>(topic, 0, fields[2].isEmpty() ? null : fields[2], value)));
    }
    producer.flush();
    return pending.stream().map(Sender::outcomeOf).toList();
  }

  private static String outcomeOf(Future<?> sent) {
    try {
      sent.get();
      return "ok";
    } catch (ExecutionException error) {
      return error.getCause().getClass().getSimpleName();
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
  }
}
