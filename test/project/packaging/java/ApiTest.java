import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import dohle.DohleException;
import dohle.DohleExtension;
import dohle.Options;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.admin.Admin;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class ApiTest {
    @RegisterExtension
    static final DohleExtension shared = new DohleExtension(new Options().nodes(1).secure().topic("words", 1));

    static String address;

    @RepeatedTest(2)
    void aStaticServerIsSharedAndReset() {
        if (address == null) address = shared.bootstrap();
        assertEquals(address, shared.bootstrap());
        assertEquals(0, shared.command("rules").getAsJsonArray("rules").size());
        shared.fault("Produce", Map.of("disconnect", true));
    }

    @Nested
    class Inner {
        @Test
        void sharesItToo() {
            aStaticServerIsSharedAndReset();
        }
    }

    @Test
    void clientConfigHasTheCredentials() throws Exception {
        try (Admin admin = Admin.create(shared.clientConfig())) {
            assertEquals(Set.of("words"), admin.listTopics().names().get());
        }
    }

    @Test
    void registry() throws Exception {
        try (dohle.Dohle server = dohle.Dohle.start(new Options().registry());
                InputStream body = URI.create(server.registryUrl() + "/subjects").toURL().openStream()) {
            assertEquals("[]", new String(body.readAllBytes(), StandardCharsets.UTF_8).trim());
        }
    }

    @Test
    void closesWhileTheCommonPoolIsBlocked() {
        Semaphore blocked = new Semaphore(0);
        int tasks = ForkJoinPool.getCommonPoolParallelism() + 8;
        for (int i = 0; i < tasks; i++) ForkJoinPool.commonPool().execute(blocked::acquireUninterruptibly);
        try {
            assertTimeoutPreemptively(Duration.ofSeconds(120), () -> dohle.Dohle.start(new Options()).close());
        } finally {
            blocked.release(tasks);
        }
    }

    @Test
    void errors() {
        String message = assertThrows(DohleException.class, () -> shared.fault("Prodcue", Map.of("disconnect", true))).getMessage();
        assertTrue(message.contains("did you mean Produce"), message);
        message = assertThrows(DohleException.class, shared::registryUrl).getMessage();
        assertTrue(message.contains("Options.registry()"), message);
        Options bad = new Options().setting("num.partitions", "many");
        message = assertThrows(DohleException.class, () -> dohle.Dohle.start(bad)).getMessage();
        assertTrue(message.contains("num.partitions"), message);
    }

    @Test
    void failsOnPurpose() {
        fail("on purpose");
    }
}
