import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies a topic in transactions. kafka_transactions_linux_test.go describes its arguments and its output. */
public class Copier {
    public static void main(String[] args) throws InterruptedException {
        String topic = args[2];
        var producing = new Properties();
        producing.put("bootstrap.servers", args[1]);
        producing.put("transactional.id", topic);
        var consuming = new Properties();
        consuming.put("bootstrap.servers", args[1]);
        consuming.put("group.protocol", args[0]);
        consuming.put("group.id", topic);
        consuming.put("group.instance.id", topic);
        consuming.put("isolation.level", "read_committed");
        consuming.put("enable.auto.commit", "false");
        consuming.put("auto.offset.reset", "earliest");
        while (true) {
            try (var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer())) {
                copy(consumer, producer, topic);
            } catch (KafkaException e) {
                System.out.println("failed " + e + ", caused by " + e.getCause());
            }
        }
    }

    static void copy(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer, String topic) throws InterruptedException {
        producer.initTransactions();
        consumer.subscribe(List.of(topic));
        for (int count = 1; ; count++) {
            var records = consumer.poll(Duration.ofSeconds(1));
            while (records.isEmpty()) {
                records = consumer.poll(Duration.ofSeconds(1));
            }
            producer.beginTransaction();
            for (var record : records) {
                producer.send(new ProducerRecord<>(topic + "-copy", record.partition(), null, record.value()));
            }
            producer.flush();
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            System.out.println("open");
            Thread.sleep(100);
            if (count % 5 != 0) {
                producer.commitTransaction();
                continue;
            }
            producer.abortTransaction();
            for (var partition : records.partitions()) {
                consumer.seek(partition, records.records(partition).get(0).offset());
            }
        }
    }
}
