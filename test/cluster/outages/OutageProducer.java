import java.util.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** The same as producer.py. With acks=all, it has the default settings, and so is idempotent. */
public class OutageProducer {
    static final int PARTITIONS = 3, INTERVAL_MS = 50;

    public static void main(String[] arguments) throws InterruptedException {
        var producers = new HashMap<String, Producer<String, String>>();
        for (String acks : List.of("1", "all")) {
            var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", arguments[0], "acks", acks));
            if (acks.equals("1")) settings.put("max.in.flight.requests.per.connection", 1);
            producers.put(acks, new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()));
        }
        for (long next = 1; ; next++) {
            String number = Long.toString(next);
            producers.forEach((acks, producer) -> {
                if (acks.equals("1") && new java.io.File(arguments[2]).exists()) return;
                for (int partition = 0; partition < PARTITIONS; partition++)
                    producer.send(new ProducerRecord<>(arguments[1] + "-" + acks, partition, null, number), (stored, error) -> {
                        if (error == null) System.out.println(acks + " " + stored.partition() + " " + number);
                    });
            });
            Thread.sleep(INTERVAL_MS);
        }
    }
}
