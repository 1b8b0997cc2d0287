import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/** Usage: Applications PROPERTIES STATE-DIR. The Java clients of test_soak_failover.py; each prints "NAME VALUE" for a record. */
public class Applications {
    static final Properties COMMON = new Properties();

    static Properties with(Map<String, Object> own) {
        var all = new Properties();
        all.putAll(COMMON);
        all.putAll(own);
        return all;
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void consume(String kind) {
        var settings = with(Map.of("auto.offset.reset", "earliest", "auto.commit.interval.ms", 300));
        if (!kind.equals("assigned")) settings.putAll(Map.of("group.id", "java-" + kind, "group.protocol", kind));
        if (kind.equals("classic")) settings.put("session.timeout.ms", 10000);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        if (kind.equals("assigned")) consumer.assign(List.of(new TopicPartition("t", 0), new TopicPartition("t", 1)));
        else consumer.subscribe(List.of("t"));
        while (true)
            for (var record : consumer.poll(Duration.ofSeconds(1))) System.out.println("java-" + kind + " " + record.value());
    }

    public static void main(String[] arguments) throws Exception {
        COMMON.load(new FileReader(arguments[0]));
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        for (String kind : List.of("classic", "consumer", "assigned")) new Thread(() -> consume(kind)).start();

        var builder = new StreamsBuilder();
        builder.stream("t").to("output");
        var streams = new KafkaStreams(builder.build(), with(Map.of(
            "application.id", "streams", "processing.guarantee", "exactly_once_v2", "state.dir", arguments[1], "session.timeout.ms", 10000,
            "commit.interval.ms", 500, "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class)));
        streams.setUncaughtExceptionHandler(error -> {
            fail(error);
            return null;
        });
        streams.start();

        var producer = new KafkaProducer<>(with(Map.of("delivery.timeout.ms", 900000, "max.block.ms", 900000)), new StringSerializer(), new StringSerializer());
        for (int i = 0; ; i++) {
            String value = "java-" + i;
            producer.send(new ProducerRecord<>("t", i % 2, "k", value), (metadata, error) -> {
                if (error != null) fail(error);
                System.out.println("java-producer " + value);
            });
            Thread.sleep(100);
        }
    }
}
