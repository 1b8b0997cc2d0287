import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** The Java client of failover.py. Its arguments and output are those of failover_client.py. */
public class FailoverClient {
    static final int INTERVAL_MS = 50;

    interface Step { void run(long number) throws Exception; }

    static void repeat(String kind, int index, Step step) {
        new Thread(() -> {
            for (long number = 1; ; number++) {
                try {
                    Thread.sleep(INTERVAL_MS);
                    step.run(number);
                    System.out.println(kind + " " + index + " " + number);
                } catch (KafkaException | ExecutionException error) {
                    System.err.println("Java " + kind + ": " + error);
                } catch (Exception error) {
                    error.printStackTrace();
                    System.exit(1);
                }
            }
        }).start();
    }

    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(arguments[0]));
        String topic = arguments[1], subscription = arguments[2];
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int i = 3; i < arguments.length; i++) {
            int index = i - 3;
            settings.putAll(Map.of("group.id", arguments[i], "enable.auto.commit", false));
            var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(subscription));
            repeat("write", index, number -> producer.send(new ProducerRecord<>(topic, index, null, Long.toString(number))).get());
            repeat("commit", index, number -> {
                consumer.poll(Duration.ZERO);
                while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(INTERVAL_MS));
                consumer.commitSync(Map.of(new TopicPartition(subscription, 0), new OffsetAndMetadata(number)));
            });
        }
    }
}
