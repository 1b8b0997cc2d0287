package birds;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dohle.DohleExtension;
import dohle.Options;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** The classes run in the order of their names. The first two share a cached context. */
@SpringBootTest
abstract class CachedTest {
    static final int PORT = Integer.parseInt(System.getenv("PORT"));
    @RegisterExtension
    static final DohleExtension dohle = new DohleExtension(new Options().ports(PORT).topic("birds", 1));
    static int sent;

    @DynamicPropertySource
    static void kafka(DynamicPropertyRegistry properties) {
        properties.add("spring.kafka.bootstrap-servers", dohle::bootstrap);
    }

    @Test
    void theContextKeepsItsServer(@Autowired KafkaTemplate<String, String> template, @Autowired Birds birds) throws Exception {
        assertEquals(sent++, template.send("birds", "jackdaw").get().getRecordMetadata().offset());
        assertEquals("jackdaw", birds.seen.poll(120, TimeUnit.SECONDS));
    }
}
