import static org.junit.jupiter.api.Assertions.assertEquals;

import dohle.DohleExtension;
import dohle.Options;
import dohle.Rule;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class WordsTest {
    @RegisterExtension
    final DohleExtension dohle = new DohleExtension(new Options().topic("words", 3));

    @Test
    void aLostAcknowledgementDuplicatesNothing() {
        Rule rule = dohle.fault("Produce", Map.of("lose_response", true, "times", 1));
        List<String> words = List.of("jackdaw", "jackfruit", "jackpot");
        Map<String, Object> settings = dohle.clientConfig();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (String word : words) producer.send(new ProducerRecord<>("words", 2, null, word));
        }
        List<String> got = new ArrayList<>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            TopicPartition partition = new TopicPartition("words", 2);
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            for (int i = 0; i < 300 && got.size() < end; i++) {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> got.add(record.value()));
            }
        }
        assertEquals(1, rule.fired());
        assertEquals(words, got);
    }
}
