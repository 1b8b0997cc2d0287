import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Workers BOOTSTRAP NAME MODE...: a share consumer of group and topic NAME for each share.acquire.mode, until it is killed.
 * Prints "got PARTITION OFFSET" and, once the acknowledgement is confirmed, "done PARTITION OFFSET". Mode "hold" never acknowledges.
 */
public class Workers {
    static void work(String bootstrap, String name, String mode) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", name, "max.poll.records", 7, "metadata.max.age.ms", 1000,
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", mode.equals("hold") ? "batch_optimized" : mode);
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        while (true) {
            var records = consumer.poll(Duration.ofMillis(200));
            for (var record : records) {
                System.out.println("got " + record.partition() + " " + record.offset());
                if (mode.equals("hold")) Thread.currentThread().join();
                consumer.acknowledge(record);
            }
            consumer.commitSync().forEach((partition, error) -> {
                if (error.isPresent()) return;
                for (var record : records.records(partition.topicPartition()))
                    System.out.println("done " + record.partition() + " " + record.offset());
            });
        }
    }

    public static void main(String[] arguments) {
        for (String mode : Arrays.copyOfRange(arguments, 2, arguments.length))
            new Thread(() -> {
                try {
                    work(arguments[0], arguments[1], mode);
                } catch (Exception error) {
                    error.printStackTrace();
                    System.exit(1);
                }
            }).start();
    }
}
