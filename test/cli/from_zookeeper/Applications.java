import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Three applications that run until standard input ends. A writer commits three records to "input" in each transaction, and aborts every fifth.
 * A processor copies them to "output" exactly once. A reader prints them. Arguments: client.properties and the first transaction's number.
 */
public class Applications {
    static final Properties SHARED = new Properties();
    static volatile boolean writing = true, running = true;

    interface Application {
        void run() throws Exception;
    }

    static Producer<String, String> producer(String id) {
        Properties settings = (Properties) SHARED.clone();
        settings.put("transactional.id", id);
        Producer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static Consumer<String, String> consumer(String group, String topic) {
        Properties settings = (Properties) SHARED.clone();
        settings.putAll(Map.of("group.id", group, "enable.auto.commit", "false", "isolation.level", "read_committed", "auto.offset.reset", "earliest",
                "session.timeout.ms", "60000"));
        Consumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static void write(int number) throws InterruptedException {
        try (Producer<String, String> producer = producer("app-writer")) {
            for (; writing; number++) {
                producer.beginTransaction();
                for (int partition = 0; partition < 3; partition++)
                    producer.send(new ProducerRecord<>("app-input", partition, null, number + "/" + partition));
                producer.flush();
                if (number % 5 == 4) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    System.out.println("wrote " + number);
                }
                Thread.sleep(10);
            }
        }
        System.out.println("next " + number);
    }

    static void process() {
        try (Producer<String, String> producer = producer("app-processor"); Consumer<String, String> consumer = consumer("app-processor", "app-input")) {
            while (running) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) continue;
                Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
                producer.beginTransaction();
                for (ConsumerRecord<String, String> record : records) {
                    producer.send(new ProducerRecord<>("app-output", record.partition(), null, record.value()));
                    offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
                }
                producer.sendOffsetsToTransaction(offsets, "app-processor");
                producer.commitTransaction();
            }
        }
    }

    static void read() {
        try (Consumer<String, String> consumer = consumer("app-reader", "app-output")) {
            while (running) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(100));
                for (ConsumerRecord<String, String> record : records) System.out.println("read " + record.value());
                if (!records.isEmpty()) consumer.commitSync();
            }
        }
    }

    static void start(Application application) {
        new Thread(() -> {
            try {
                application.run();
            } catch (Exception failure) {
                failure.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        }).start();
    }

    /** A line on standard input stops the writer alone. */
    public static void main(String[] arguments) throws IOException {
        SHARED.load(Files.newBufferedReader(Path.of(arguments[0])));
        start(() -> write(Integer.parseInt(arguments[1])));
        start(Applications::process);
        start(Applications::read);
        while (System.in.read() >= 0) writing = false;
        writing = running = false;
    }
}
