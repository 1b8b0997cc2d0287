package shim;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.MetadataRecordSerde;

/** A node's metadata log, replayed by Kafka's classes up to the offset that the node reports as applied. */
final class MetadataReplay {
    private final Node node;
    private MetadataImage image = MetadataImage.EMPTY;
    private long nextOffset;
    private String segment = "";
    private long position;

    MetadataReplay(Node node) {
        this.node = node;
    }

    /** For a stopped node, the last image that was read. */
    synchronized MetadataImage image() {
        File directory = new File(node.config.metadataLogDir(), "__cluster_metadata-0");
        List<File> segments = files(directory, ".log");
        if (!node.running() || segments.isEmpty()) {
            return image;
        }
        File last = segments.get(segments.size() - 1);
        boolean grown = !last.getName().equals(segment) || last.length() != position;
        long applied = grown ? node.metric("dohle_quorum_applied_offset") : -1;
        try {
            if (applied > nextOffset && baseOffset(segments.get(0)) > nextOffset) {
                loadSnapshot(files(directory, ".checkpoint"));
            }
            for (File file : segments) {
                if (applied > nextOffset && file.getName().compareTo(segment) >= 0) {
                    replaySegment(file, applied);
                }
            }
        } catch (IOException e) {
            segment = ""; // The node has deleted the file: list the directory again next time.
        }
        return image;
    }

    /** In order of their offsets. */
    static List<File> files(File directory, String suffix) {
        File[] files = directory == null ? null : directory.listFiles((unused, name) -> name.endsWith(suffix));
        return files == null ? List.of() : Stream.of(files).sorted().toList();
    }

    static long baseOffset(File file) {
        return Long.parseLong(file.getName().substring(0, 20));
    }

    static Iterable<? extends RecordBatch> batches(File file, long from) throws IOException {
        try (InputStream in = new FileInputStream(file)) {
            in.skipNBytes(from);
            return MemoryRecords.readableRecords(ByteBuffer.wrap(in.readAllBytes())).batches();
        }
    }

    private void loadSnapshot(List<File> snapshots) throws IOException {
        File newest = snapshots.get(snapshots.size() - 1);
        MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        batches(newest, 0).forEach(batch -> replay(delta, batch));
        nextOffset = baseOffset(newest);
        publish(delta);
    }

    private void replaySegment(File file, long applied) throws IOException {
        if (!file.getName().equals(segment)) {
            segment = file.getName();
            position = 0;
        }
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        for (RecordBatch batch : batches(file, position)) {
            if (batch.lastOffset() >= applied) {
                break;
            }
            position += batch.sizeInBytes();
            if (batch.lastOffset() >= nextOffset) {
                replay(delta, batch);
                nextOffset = batch.nextOffset();
            }
        }
        publish(delta);
    }

    private void publish(MetadataDelta delta) {
        image = delta.apply(new MetadataProvenance(nextOffset - 1, 0, 0, true));
    }

    private static void replay(MetadataDelta delta, RecordBatch batch) {
        if (batch.isControlBatch()) {
            return;
        }
        for (var record : batch) {
            ApiMessage message = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
            if (!message.getClass().getSimpleName().endsWith("TransactionRecord")) {
                delta.replay(message);
            }
        }
    }
}
