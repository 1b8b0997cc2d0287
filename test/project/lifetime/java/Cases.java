import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import dohle.Dohle;
import dohle.DohleExtension;
import dohle.Options;
import dohle.Rule;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** The classes of a case begin with its name, and run in the order of their names. */
public class Cases {
    static final int PORT = Integer.parseInt(System.getenv("PORT"));

    static void report(Object text) throws IOException {
        Files.writeString(Path.of(System.getenv("EVENTS")), text + "\n", CREATE, APPEND);
    }

    static void connect(String address) throws IOException {
        new Socket(address.split(":")[0], Integer.parseInt(address.split(":")[1])).close();
    }

    /** JUnit calls it after it has closed the class's store. */
    public static class Listener implements TestExecutionListener {
        @Override
        public void executionFinished(TestIdentifier test, TestExecutionResult result) {
            if (test.getDisplayName().equals("ParallelQuick")) ParallelBase.quickEnded.countDown();
        }
    }
}

class Hang {
    @RegisterExtension
    final DohleExtension dohle = new DohleExtension(new Options().nodes(1).arguments("--log-level", "debug"));

    @Test
    void hangs() throws Exception {
        Thread hook = new Thread(() -> {
            try {
                Thread.sleep(500); // Time for a server that has got the signal to end.
                dohle.reset();
                Cases.connect(dohle.bootstrap());
                Cases.report("teardown");
            } catch (IOException | InterruptedException e) {
                throw new IllegalStateException(e);
            }
        });
        Runtime.getRuntime().addShutdownHook(hook);
        Cases.report(dohle.ready());
        try {
            Thread.sleep(600_000);
        } catch (InterruptedException timeout) {
            Runtime.getRuntime().removeShutdownHook(hook);
            throw timeout;
        }
    }
}

abstract class ParallelBase {
    @RegisterExtension
    static final DohleExtension dohle = new DohleExtension();
    static final CountDownLatch slowRuns = new CountDownLatch(1), quickEnded = new CountDownLatch(1);
}

class ParallelQuick extends ParallelBase {
    @Test
    void ends() throws Exception {
        slowRuns.await();
    }
}

class ParallelSlow extends ParallelBase {
    @Test
    void keepsItsServerAndItsRule() throws Exception {
        Rule rule = dohle.fault("Produce", Map.of("disconnect", true));
        slowRuns.countDown();
        quickEnded.await();
        assertEquals(0, rule.fired());
        Cases.report("done");
    }
}

abstract class SharedBase {
    @RegisterExtension
    static final DohleExtension kept = new DohleExtension(new Options().nodes(1).ports(Cases.PORT).nodeIds(7)).keepUntilExit();
    @RegisterExtension
    static final DohleExtension perClass = new DohleExtension(new Options().registry());
    static String address, firstCluster, firstAddress, firstRegistry;
    static int keptPid;
}

class SharedFirst extends SharedBase {
    @Test
    void killsItsNode() {
        address = Dohle.start(new Options()).bootstrap();
        keptPid = kept.ready().get("pid").getAsInt();
        firstCluster = perClass.ready().get("cluster").getAsString();
        firstAddress = perClass.bootstrap();
        firstRegistry = perClass.registryUrl();
        kept.kill(7);
        System.gc();
    }
}

class SharedSecond extends SharedBase {
    @Test
    void findsItRestored() throws Exception {
        assertEquals(keptPid, kept.ready().get("pid").getAsInt());
        Cases.connect("localhost:" + Cases.PORT);
        assertNotEquals(firstCluster, perClass.ready().get("cluster").getAsString());
        assertEquals(firstAddress, perClass.bootstrap());
        assertEquals(firstRegistry, perClass.registryUrl());
        Cases.connect(address);
        Cases.report("done");
    }
}
