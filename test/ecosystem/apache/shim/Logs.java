package shim;

import static shim.StandIn.UNKNOWN;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.ToLongFunction;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.storage.internals.checkpoint.LeaderEpochCheckpointFile;
import org.apache.kafka.storage.internals.epoch.LeaderEpochFileCache;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogDirFailureChannel;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** Read-only stand-ins for a broker's replicas and logs. They respond from the node's files and from Fetch. */
record Logs(Node node) {
    LogManager logManager() {
        return StandIn.of(LogManager.class, call -> switch (call.name()) {
            case "getLog" -> call.optional(log(call.argument(0, TopicPartition.class), call.arguments().length > 1 && call.argument(1, Boolean.class)));
            case "liveLogDirs" -> node.config.logDirs().stream().map(File::new).toList();
            default -> UNKNOWN;
        });
    }

    Object replicaManager(StandIn.Call call) throws IOException {
        return switch (call.name()) {
            case "metadataCache" -> new Components(node).metadataCache();
            case "logManager" -> logManager();
            case "getLog", "localLog" -> call.optional(log(call.argument(0, TopicPartition.class), false));
            case "localLogOrException" -> logOrException(call.argument(0, TopicPartition.class));
            case "futureLogExists" -> log(call.argument(0, TopicPartition.class), true) != null;
            case "onlinePartition" -> call.optional(partition(call.argument(0, TopicPartition.class)));
            default -> UNKNOWN;
        };
    }

    private PartitionRegistration registration(TopicPartition partition) {
        var topic = node.image().topics().getTopic(partition.topic());
        return topic == null ? null : topic.partitions().get(partition.partition());
    }

    private Partition partition(TopicPartition partition) throws IOException {
        if (directory(partition, false) == null) {
            return null;
        }
        return StandIn.of(Partition.class, call -> {
            PartitionRegistration registration = registration(partition);
            int leader = registration == null ? -1 : registration.leader;
            return switch (call.name()) {
                case "isLeader" -> leader == node.id;
                case "leaderLogIfLocal" -> call.optional(leader == node.id ? log(partition, false) : null);
                case "log" -> call.optional(log(partition, false));
                case "localLogOrException" -> logOrException(partition);
                case "leaderIdIfLocal" -> call.optional(leader == node.id ? leader : null);
                case "leaderReplicaIdOpt" -> call.optional(leader >= 0 ? leader : null);
                case "getLeaderEpoch" -> registration == null ? -1 : registration.leaderEpoch;
                default -> UNKNOWN;
            };
        });
    }

    /** Null if the node has no such replica. */
    private File directory(TopicPartition partition, boolean future) throws IOException {
        List<String> logDirs = node.config.logDirs();
        for (String logDir : logDirs) {
            List<File> candidates = future ? MetadataReplay.files(new File(logDir), "-future") : List.of(new File(logDir, partition.toString()));
            for (File candidate : candidates) {
                if (candidate.isDirectory() && (!future || candidate.getName().startsWith(partition + "."))) {
                    return candidate.getAbsoluteFile();
                }
            }
        }
        // Dohle creates the directory with the first write. Until then, the metadata says where.
        PartitionRegistration registration = registration(partition);
        if (future || registration == null || !Replicas.contains(registration.replicas, node.id)) {
            return null;
        }
        for (String logDir : logDirs) {
            Path meta = Path.of(logDir, "meta.properties");
            if (logDirs.size() == 1 || Files.exists(meta) && Files.readString(meta).contains(registration.directory(node.id).toString())) {
                return new File(logDir, partition.toString()).getAbsoluteFile();
            }
        }
        return null;
    }

    private UnifiedLog logOrException(TopicPartition partition) throws IOException {
        UnifiedLog log = log(partition, false);
        if (log == null) {
            throw Errors.NOT_LEADER_OR_FOLLOWER.exception();
        }
        return log;
    }

    private UnifiedLog log(TopicPartition partition, boolean future) throws IOException {
        if (directory(partition, future) == null) {
            return null;
        }
        return StandIn.of(UnifiedLog.class, call -> {
            File directory = directory(partition, future);
            List<File> segments = MetadataReplay.files(directory, ".log");
            return switch (call.name()) {
                case "dir" -> directory;
                case "parentDir" -> directory.getParent();
                case "parentDirFile" -> directory.getParentFile();
                case "topicPartition" -> partition;
                case "numberOfSegments" -> segments.size();
                case "size" -> segments.stream().mapToLong(File::length).sum();
                case "logEndOffset" -> endOffset(segments);
                case "logStartOffset" -> fetch(partition, segments, PartitionData::logStartOffset);
                case "localLogStartOffset" -> segments.isEmpty() ? 0L
                    : Math.max(MetadataReplay.baseOffset(segments.get(0)), fetch(partition, segments, PartitionData::logStartOffset));
                case "leaderEpochCache" -> leaderEpochs(partition, directory);
                case "highWatermark" -> fetch(partition, segments, PartitionData::highWatermark);
                case "config" -> config(partition.topic());
                default -> UNKNOWN;
            };
        });
    }

    private LogConfig config(String topic) {
        node.context.emulated.add("topic configs in LogConfig");
        return LogConfig.fromProps(node.config.extractLogConfigMap(),
            node.image().configs().configProperties(new ConfigResource(ConfigResource.Type.TOPIC, topic)));
    }

    /** Kafka's class creates the file that it reads, so it gets a copy. */
    private static LeaderEpochFileCache leaderEpochs(TopicPartition partition, File directory) throws IOException {
        Path copy = Files.createTempFile("epochs", null);
        Files.copy(LeaderEpochCheckpointFile.newFile(directory).toPath(), copy, StandardCopyOption.REPLACE_EXISTING);
        return new LeaderEpochFileCache(partition, new LeaderEpochCheckpointFile(copy.toFile(), new LogDirFailureChannel(1)), null);
    }

    private static long endOffset(List<File> segments) throws IOException {
        if (segments.isEmpty()) {
            return 0;
        }
        File last = segments.get(segments.size() - 1);
        long end = MetadataReplay.baseOffset(last);
        for (RecordBatch batch : MetadataReplay.batches(last, 0)) {
            end = batch.nextOffset();
        }
        return end;
    }

    /** A field of the response to a consumer's Fetch, which followers serve too; -1 after an error. */
    private long fetch(TopicPartition partition, List<File> segments, ToLongFunction<PartitionData> field) throws IOException {
        long firstOffset = segments.isEmpty() ? 0 : MetadataReplay.baseOffset(segments.get(0));
        for (long offset : new long[] {firstOffset, endOffset(segments)}) {
            var wanted = Map.of(partition, new FetchRequest.PartitionData(Uuid.ZERO_UUID, offset, -1, 1, Optional.empty()));
            var response = (FetchResponse) node.request(false, FetchRequest.Builder.forConsumer((short) 12, 0, 0, wanted).build((short) 12));
            PartitionData data = response.data().responses().get(0).partitions().get(0);
            if (data.errorCode() == 0) {
                return field.applyAsLong(data);
            }
        }
        return -1;
    }
}
