import java.io.InputStream;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/** Kafka's test storage, in which each read first waits for rsm.config.delay.ms, as a request to a bucket would. */
public class DelayedStorage implements RemoteStorageManager {
    private final LocalTieredStorage files = new LocalTieredStorage();
    private long delayNanos;

    @Override
    public void configure(Map<String, ?> settings) {
        delayNanos = 1_000_000 * Long.parseLong(settings.get("delay.ms").toString());
        files.configure(settings);
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start) throws RemoteStorageException {
        LockSupport.parkNanos(delayNanos);
        return files.fetchLogSegment(segment, start);
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int end) throws RemoteStorageException {
        LockSupport.parkNanos(delayNanos);
        return files.fetchLogSegment(segment, start, end);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) throws RemoteStorageException {
        LockSupport.parkNanos(delayNanos);
        return files.fetchIndex(segment, type);
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata segment, LogSegmentData data)
            throws RemoteStorageException {
        return files.copyLogSegmentData(segment, data);
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) throws RemoteStorageException {
        files.deleteLogSegmentData(segment);
    }

    @Override
    public void close() {
        files.close();
    }
}
