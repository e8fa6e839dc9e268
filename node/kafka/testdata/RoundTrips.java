import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes records and reads them back until that fails. signin_clients_test.go describes its arguments and output. */
public class RoundTrips {
    public static void main(String[] args) {
        String topic = args[0];
        var settings = new Properties();
        for (String setting : List.of(args).subList(1, args.length)) {
            String[] parts = setting.split("=", 2);
            settings.put(parts[0], parts[1]);
        }
        try {
            run(topic, settings);
        } catch (Exception failure) {
            stopAfter(failure);
        }
        Runtime.getRuntime().halt(0);
    }

    static void stopAfter(Exception failure) {
        if (failure != null) {
            System.out.println("failed: " + failure + ", " + failure.getCause());
            Runtime.getRuntime().halt(0);
        }
    }

    static void run(String topic, Properties settings) throws Exception {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        settings.put("group.id", topic);
        settings.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (!System.out.checkError()) {
            producer.send(new ProducerRecord<>(topic, "record"), (at, failure) -> stopAfter(failure));
            var records = consumer.poll(Duration.ofMillis(100));
            records.forEach(record -> System.out.println(record.offset()));
            Thread.sleep(100);
        }
    }
}
