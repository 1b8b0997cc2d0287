import java.io.FileReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Usage: Agent PROPERTIES PARTITIONS ROLE... Prints the events of history.py until standard input closes. */
public class Agent {
    static final String TOPIC = "history";
    static final Properties common = new Properties();
    static final int REQUEST_TIMEOUT_MS = 2000;
    static final int BURST_RECORDS = 4, WINDOW_BURSTS = 4;
    static final PrintStream events = System.out;
    static volatile boolean running = true;
    static int partitions;

    interface Role { void run() throws Exception; }

    static void event(Object... fields) {
        StringJoiner line = new StringJoiner(" ", "", "\n");
        for (Object field : fields) line.add(String.valueOf(field).replace('\n', ' '));
        events.print(line);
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

    static Future<RecordMetadata> send(Producer<String, String> producer, int index, String value) {
        TopicPartition partition = new TopicPartition(TOPIC, index % partitions);
        long start = System.nanoTime();
        event("send", partition, value);
        return producer.send(new ProducerRecord<>(TOPIC, partition.partition(), null, value), (result, error) -> {
            if (error == null) event("ack", partition, value, result.offset(), elapsedMs(start));
            else event("fail", partition, value, error);
        });
    }

    /**
     * Sends bursts to the partitions in turn, and skips one whose oldest pending record is a whole window behind.
     *
     * A broker recognizes only a producer's last five batches, but the client limits its requests for each connection. So it can send
     * more than five batches to a new leader while the old one owes a response. The retry then fails until the delivery timeout, and
     * stalls the partition, with Kafka's brokers too. The window leaves room for a burst that becomes two batches.
     */
    static void produce() throws Exception {
        var windows = new HashMap<Integer, Deque<Future<RecordMetadata>>>();
        try (var producer = producer(Map.of("delivery.timeout.ms", 300_000))) {
            producer.partitionsFor(TOPIC);
            for (int n = 0, index = 0; running; index = (index + 1) % partitions) {
                var window = windows.computeIfAbsent(index, unused -> new ArrayDeque<>());
                while (!window.isEmpty() && window.peek().isDone()) window.remove();
                if (window.size() + BURST_RECORDS <= WINDOW_BURSTS * BURST_RECORDS) {
                    for (int i = 0; i < BURST_RECORDS; i++) window.add(send(producer, index, "java." + ++n));
                }
                Thread.sleep(40);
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
        System.setOut(System.err); // The clients log to standard output.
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
