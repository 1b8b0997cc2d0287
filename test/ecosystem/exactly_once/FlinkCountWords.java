import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Usage: BOOTSTRAP DIRECTORY. Counts the words of topic `lines` into topic `counts`, from the last checkpoint in DIRECTORY. */
public class FlinkCountWords {
    public static void main(String[] arguments) throws Exception {
        Path checkpoints = Files.createDirectories(Path.of(arguments[1], "checkpoints"));
        var config = Configuration.fromMap(Map.of(
            "execution.checkpointing.interval", "500 ms",
            "execution.checkpointing.dir", checkpoints.toUri().toString(),
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
            "restart-strategy.type", "fixed-delay",
            "restart-strategy.fixed-delay.attempts", "10",
            "rest.bind-address", "127.0.0.1",
            "jobmanager.bind-host", "127.0.0.1"));
        try (var files = Files.walk(checkpoints)) {
            files.filter(file -> file.endsWith("_metadata")).max(Comparator.comparing(file -> file.toFile().lastModified()))
                .ifPresent(file -> config.setString("execution.state-recovery.path", file.toUri().toString()));
        }
        var source = KafkaSource.<String>builder().setBootstrapServers(arguments[0]).setTopics("lines").setGroupId("flink")
            .setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<Tuple2<String, Long>>builder().setBootstrapServers(arguments[0])
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("flink").setProperty("transaction.timeout.ms", "600000")
            .setRecordSerializer((count, context, time) -> new ProducerRecord<>("counts", count.f0.getBytes(), ByteBuffer.allocate(8).putLong(count.f1).array()))
            .build();

        var environment = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "lines")
            .flatMap((String line, Collector<Tuple2<String, Long>> words) -> {
                for (String word : line.split(" ")) words.collect(Tuple2.of(word, 1L));
            }).returns(Types.TUPLE(Types.STRING, Types.LONG))
            .keyBy(count -> count.f0).sum(1).sinkTo(sink);
        environment.execute();
    }
}
