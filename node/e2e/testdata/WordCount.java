import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * Counts the values of the topic "words" in RocksDB, and writes to "counts".
 * The arguments are the brokers, a folder, and further settings of the form NAME=VALUE.
 */
public class WordCount implements StateRestoreListener {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("application.id", "wordcount");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        for (int i = 2; i < args.length; i++) {
            String[] setting = args[i].split("=");
            settings.put(setting[0], setting[1]);
        }

        // Without a cache each count reaches the changelog, so the cleaner has something to remove.
        var store = Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("store").withCachingDisabled();
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words")
            .groupBy((key, word) -> word)
            .count(store)
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");

        var streams = new KafkaStreams(builder.build(), settings);
        streams.setGlobalStateRestoreListener(new WordCount());
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long end, long records) {}

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long records) {
        System.out.println("restored records: " + records);
    }
}
