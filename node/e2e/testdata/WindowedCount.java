import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.WindowStore;

/** Is WordCount with a window, whose changelog has the policy compact,delete. The window is so long that a test stays within it. */
public class WindowedCount {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("application.id", "windowed");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);

        var store = Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("store").withCachingDisabled();
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words")
            .groupBy((key, word) -> word)
            .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofDays(100 * 365)))
            .count(store)
            .toStream((window, count) -> window.key())
            .mapValues(count -> count.toString())
            .to("counts");

        var streams = new KafkaStreams(builder.build(), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
