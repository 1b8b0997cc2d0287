package birds;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dohle.DohleExtension;
import dohle.Options;
import dohle.Rule;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

@SpringBootTest
class BirdsTest {
    @RegisterExtension
    static final DohleExtension dohle = new DohleExtension(new Options().topic("birds", 1));

    @DynamicPropertySource
    static void kafka(DynamicPropertyRegistry properties) {
        properties.add("spring.kafka.bootstrap-servers", dohle::bootstrap);
    }

    @Test
    void theListenerGetsARecordWhoseFirstAttemptFailed(@Autowired KafkaTemplate<String, String> template, @Autowired Birds birds)
            throws InterruptedException {
        Rule rule = dohle.fault("Produce", Map.of("error", "NOT_ENOUGH_REPLICAS", "times", 1));
        template.send("birds", "jackdaw");
        assertEquals("jackdaw", birds.seen.poll(60, TimeUnit.SECONDS));
        assertEquals(1, rule.fired());
    }
}
