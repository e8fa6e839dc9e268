import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A producer or a group's consumer for the tests of Kafka's clients.
 * kafka_clients_linux_test.go describes its arguments, its input and its output.
 */
public class KafkaClient {
    public static void main(String[] args) throws IOException {
        String role = args[0];
        String topic = args[2];
        var settings = new Properties();
        settings.put("bootstrap.servers", args[1]);
        if (role.equals("produce-plain")) {
            settings.put("enable.idempotence", "false");
        }
        if (role.startsWith("member-")) {
            settings.put("group.protocol", role.substring("member-".length()));
        }
        if (!role.startsWith("produce")) {
            consume(settings, topic);
        } else {
            produce(settings, topic);
        }
    }

    static void produce(Properties settings, String topic) throws IOException {
        try (var lines = new BufferedReader(new InputStreamReader(System.in));
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            lines.lines().forEach(line -> {
                String[] parts = line.split(":");
                String value = parts[1];
                producer.send(new ProducerRecord<>(topic, parts[0], value), (at, error) -> {
                    if (error != null) {
                        System.out.println("failed " + value + " " + error);
                    } else {
                        System.out.println("ok " + value + " " + at.partition() + " " + at.offset());
                    }
                });
            });
        }
    }

    static void consume(Properties settings, String topic) {
        settings.put("group.id", topic);
        settings.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            Thread polling = Thread.currentThread();
            Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(consumer, polling)));
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(record.value() + " " + record.partition() + " " + record.offset());
                }
            }
        } catch (WakeupException stopped) {
            // Closing the consumer has left the group.
        }
    }

    static void stop(KafkaConsumer<String, String> consumer, Thread polling) {
        consumer.wakeup();
        try {
            polling.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
