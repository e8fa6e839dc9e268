import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Works for the share group that has the name of a topic, with the settings in its further arguments. It prints each
 * record's value and delivery count. It rejects the value "bad", releases "flaky" once, and renews the lock of "slow" once.
 */
public class ShareWorker {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("group.id", args[0]);
        settings.put("share.acknowledgement.mode", "explicit");
        for (String setting : List.of(args).subList(1, args.length)) {
            String[] parts = setting.split("=", 2);
            settings.put(parts[0], parts[1]);
        }
        try (var worker = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            worker.subscribe(List.of(args[0]));
            work(worker);
        } catch (RuntimeException failure) {
            System.out.println("failed: " + failure + ", " + failure.getCause());
        }
    }

    static void work(KafkaShareConsumer<String, String> worker) {
        boolean hasRenewed = false;
        while (!System.out.checkError()) {
            for (var record : worker.poll(Duration.ofMillis(100))) {
                short count = record.deliveryCount().orElseThrow();
                System.out.println(record.value() + "#" + count);
                worker.acknowledge(record, switch (record.value()) {
                    case "bad" -> AcknowledgeType.REJECT;
                    case "flaky" -> count == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
                    case "slow" -> hasRenewed ? AcknowledgeType.ACCEPT : AcknowledgeType.RENEW;
                    default -> AcknowledgeType.ACCEPT;
                });
                hasRenewed |= record.value().equals("slow");
            }
        }
    }
}
