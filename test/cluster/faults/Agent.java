import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Usage: Agent PROPERTIES PARTITIONS ROLE... Prints the events of history.py until standard input closes. */
public class Agent {
    static final String TOPIC = "history";
    static final Properties common = new Properties();
    static final int REQUEST_TIMEOUT_MS = 2000;
    static volatile boolean running = true;
    static int partitions;

    interface Role { void run() throws Exception; }

    static void event(Object... fields) {
        StringJoiner line = new StringJoiner(" ", "", "\n");
        for (Object field : fields) line.add(String.valueOf(field).replace('\n', ' '));
        System.out.print(line);
    }

    static Properties config(Map<String, Object> own) {
        Properties all = new Properties();
        all.putAll(Map.of("request.timeout.ms", REQUEST_TIMEOUT_MS, "socket.connection.setup.timeout.ms", 3000, "enable.metrics.push", false));
        all.putAll(common);
        all.putAll(own);
        return all;
    }

    static long elapsedMs(long startNs) { return (System.nanoTime() - startNs) / 1_000_000; }

    static Producer<String, String> producer(Map<String, Object> own) {
        return new KafkaProducer<>(config(own), new StringSerializer(), new StringSerializer());
    }

    static void send(Producer<String, String> producer, int index, String value) {
        TopicPartition partition = new TopicPartition(TOPIC, index % partitions);
        long start = System.nanoTime();
        event("send", partition, value);
        producer.send(new ProducerRecord<>(TOPIC, partition.partition(), null, value), (result, error) -> {
            if (error == null) event("ack", partition, value, result.offset(), elapsedMs(start));
            else event("fail", partition, value, error);
        });
    }

    static void produce() throws Exception {
        try (var producer = producer(Map.of("delivery.timeout.ms", 300_000))) {
            producer.partitionsFor(TOPIC);
            for (int n = 1; running; n++) {
                send(producer, n / 4, "java." + n);
                if (n % 4 == 0) Thread.sleep(40);
            }
        }
    }

    /** Aborts every fifth transaction. After an error, a new producer fences the old one. */
    @SuppressWarnings("removal")
    static void transact() throws Exception {
        for (int n = 0; running; ) {
            var producer = producer(Map.of("transactional.id", "txn", "transaction.timeout.ms", 60_000));
            String outcome = null;
            try {
                producer.initTransactions();
                while (running) {
                    String value = "txn." + ++n;
                    outcome = "aborted";
                    producer.beginTransaction();
                    for (int i = 0; i < 3; i++) send(producer, n + i, value);
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition(TOPIC, 0), new OffsetAndMetadata(n)), new ConsumerGroupMetadata("txn"));
                    producer.flush();
                    Thread.sleep(150);
                    if (n % 5 == 0) {
                        producer.abortTransaction();
                    } else {
                        outcome = "unknown";
                        producer.commitTransaction();
                        outcome = "committed";
                    }
                    event("end", value, outcome);
                }
            } catch (KafkaException error) {
                event("fail", "-", "txn." + n, error, error.getCause());
                if (outcome != null) event("end", "txn." + n, outcome);
                Thread.sleep(200);
            } finally {
                producer.close(Duration.ZERO);
            }
        }
    }

    static void commit(Consumer<String, String> consumer, Map<TopicPartition, OffsetAndMetadata> offsets) {
        String outcome = "unknown";
        try {
            var stored = consumer.committed(offsets.keySet());
            for (var partition : offsets.keySet()) event("committed", "java", partition, stored.get(partition) == null ? -1 : stored.get(partition).offset());
            long start = System.nanoTime();
            consumer.commitSync(offsets);
            // After a request timeout, the first attempt may still be on its way.
            if (elapsedMs(start) < REQUEST_TIMEOUT_MS) outcome = "ok";
        } catch (KafkaException error) {
            System.err.println("commit: " + error);
        }
        for (var entry : offsets.entrySet()) event("commit", "java", entry.getKey(), entry.getValue().offset(), outcome);
    }

    static void consume() throws Exception {
        var own = Map.<String, Object>of("group.id", "java", "enable.auto.commit", false, "auto.offset.reset", "earliest",
            "isolation.level", "read_committed", "max.poll.records", 10_000);
        try (var consumer = new KafkaConsumer<>(config(own), new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(TOPIC), new ConsumerRebalanceListener() {
                public void onPartitionsRevoked(Collection<TopicPartition> unused) { }
                public void onPartitionsAssigned(Collection<TopicPartition> unused) { event("assign", "java"); }
            });
            while (running) {
                var records = consumer.poll(Duration.ofMillis(500));
                for (var record : records) event("poll", "java", TOPIC + "-" + record.partition(), record.value(), record.offset());
                if (!records.isEmpty()) commit(consumer, records.nextOffsets());
                Thread.sleep(250);
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        common.load(new FileReader(arguments[0]));
        partitions = Integer.parseInt(arguments[1]);
        Map<String, Role> roles = Map.of("produce", Agent::produce, "consume", Agent::consume, "transact", Agent::transact);
        for (String name : List.of(arguments).subList(2, arguments.length)) {
            new Thread(() -> {
                try {
                    roles.get(name).run();
                } catch (Exception error) {
                    error.printStackTrace();
                    System.exit(1);
                }
            }).start();
        }
        System.in.readAllBytes();
        running = false;
    }
}
