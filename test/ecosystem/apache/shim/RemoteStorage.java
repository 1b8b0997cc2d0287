package shim;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.log.remote.metadata.storage.serialization.RemoteLogMetadataSerde;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent.EventType;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageHistory;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageListener;
import org.apache.kafka.server.log.remote.storage.RemoteLogMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadataUpdate;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentState;

/**
 * A LocalTieredStorage over the directory that a node copies to. Tests read the objects through it, and
 * wait for its events. The node never calls it, so copies and deletions are taken from the node's replicas
 * of __remote_log_metadata, and reads from its metrics.
 */
public final class RemoteStorage {
    private static final long POLL_MS = 200;
    private static final Map<RemoteLogSegmentState, EventType> EVENTS = Map.of(
        RemoteLogSegmentState.COPY_SEGMENT_FINISHED, EventType.COPY_SEGMENT,
        RemoteLogSegmentState.DELETE_SEGMENT_FINISHED, EventType.DELETE_SEGMENT);

    final LocalTieredStorage plugin = new LocalTieredStorage();

    private final Node node;
    private final LocalTieredStorageListener listeners;
    private final RemoteLogMetadataSerde serde = new RemoteLogMetadataSerde();
    private final Map<RemoteLogSegmentId, RemoteLogSegmentMetadata> segments = new HashMap<>();
    private final Map<File, Long> sizes = new HashMap<>();
    private final Set<List<Object>> published = new HashSet<>();
    private int events;
    private long reads;

    RemoteStorage(Node node, String directory) throws ReflectiveOperationException {
        this.node = node;
        plugin.configure(Map.of(LocalTieredStorage.STORAGE_DIR_CONFIG, directory, LocalTieredStorage.NODE_ID, node.id));
        Field field = LocalTieredStorage.class.getDeclaredField("storageListeners");
        field.setAccessible(true);
        listeners = (LocalTieredStorageListener) field.get(plugin);
        Node.inBackground(() -> {
            while (!node.context.over) {
                readMetadata();
                Thread.sleep(POLL_MS);
            }
            return null;
        });
    }

    /** Called before a test lists events. The metric has no partition, so new reads count for the one that the test asks about. */
    public static void beforeQuery(LocalTieredStorageHistory history, TopicPartition partition) {
        for (Node node : TestContext.current().nodes) {
            RemoteStorage storage = node.remoteStorage;
            if (storage != null && storage.plugin.getHistory() == history) {
                storage.publishReads(partition);
            }
        }
    }

    private synchronized void publishReads(TopicPartition partition) {
        long total = node.metric("dohle_remote_fetch_requests_total");
        var unknown = new RemoteLogSegmentId(new TopicIdPartition(Uuid.ZERO_UUID, partition), Uuid.ZERO_UUID);
        for (reads = Math.min(reads, total); reads < total; reads++) { // A restart resets the metric.
            publish(EventType.FETCH_SEGMENT, unknown);
        }
    }

    private synchronized void readMetadata() {
        List<File> files = node.config.logDirs().stream().flatMap(logDir -> MetadataReplay.files(new File(logDir), "").stream())
            .filter(directory -> directory.getName().matches("__remote_log_metadata-\\d+"))
            .flatMap(directory -> MetadataReplay.files(directory, ".log").stream()).toList();
        for (File file : files) {
            Long size = file.length();
            try {
                if (!size.equals(sizes.put(file, size))) {
                    for (RecordBatch batch : MetadataReplay.batches(file, 0)) {
                        batch.forEach(record -> apply(serde.deserialize(Utils.toArray(record.value()))));
                    }
                }
            } catch (IOException e) {
                sizes.remove(file); // The node has deleted it.
            }
        }
    }

    private void apply(RemoteLogMetadata record) {
        if (record instanceof RemoteLogSegmentMetadata segment) {
            segments.put(segment.remoteLogSegmentId(), segment);
        } else if (record instanceof RemoteLogSegmentMetadataUpdate update && update.brokerId() == node.id
            && EVENTS.containsKey(update.state()) && published.add(List.of(update.remoteLogSegmentId(), update.state()))) {
            publish(EVENTS.get(update.state()), update.remoteLogSegmentId());
        }
    }

    private void publish(EventType type, RemoteLogSegmentId segment) {
        listeners.onStorageEvent(LocalTieredStorageEvent.newBuilder(node.id, type, events++, segment).withMetadata(segments.get(segment)).build());
    }
}
