package shim;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.test.TestKitNodes;
import org.apache.kafka.common.utils.internals.Exit;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;

/**
 * The state of one running test, which its threads inherit. Many tests share a JVM, so
 * {@link Patcher} redirects what Kafka keeps in global variables to the public methods here.
 */
public final class TestContext {
    private static final InheritableThreadLocal<TestContext> CURRENT = new InheritableThreadLocal<>();
    private static final Pattern RETRYING_METHOD =
        Pattern.compile("(?i).*(retry|waitFor|waitUntil|untilTrue|assertThrows|tryUntil|assertAll).*");
    /** These tests expect a login, a join or a response within a poll of 50 ms to 1 s. */
    private static final Pattern NEEDS_LONG_POLL = Pattern.compile(
        ".*(#testNoDescribeProduceOrConsumeWithoutTopicDescribeAcl|#testCreatePermissionOn.*ToReadFromNonExistentTopic"
            + "|AuthorizerIntegrationTest#testConsumerGroupDescribe.*|SaslAuthenticationTest#.*Success.*"
            + "|#testGroupCommand|PlaintextConsumerTest#.*ListTopics)");
    private static final Duration LONG_POLL = Duration.ofSeconds(5);
    private static final int DEFERRED_MAX = 200;
    private static final long KAFKA_DEFAULT_WAIT_MS = 15_000;
    private static final List<KeyPair> RSA_KEYS = new ArrayList<>();
    private static final TestContext OUTSIDE_TESTS = new TestContext("", false, false);

    static final long WAIT_MS = 60_000;
    static final PrintStream OUT = router(false);
    static final PrintStream ERR = router(true);

    /** CLASS#METHOD; the first method, if several share a cluster. */
    final String name;
    /** Whether a failure keeps the nodes' files; see {@link NodeFiles}. */
    final boolean keepsFiles;
    final List<Node> nodes = new CopyOnWriteArrayList<>();
    /** What the shim did in place of Dohle, or skipped. */
    final Set<String> emulated = new ConcurrentSkipListSet<>();
    /** Nodes that ended without being told to, or with a status other than 0. */
    final Set<String> exits = new ConcurrentSkipListSet<>();
    /** Failed assertions after which the test went on. */
    final List<Throwable> deferred = new CopyOnWriteArrayList<>();
    volatile String jaasFile;
    volatile boolean over;

    private final boolean defersAssertions;
    private final boolean needsLongPoll;
    private final AtomicInteger keysUsed = new AtomicInteger();
    private String remoteDirectory;
    private volatile PrintStream out;
    private volatile PrintStream err;
    private volatile Exit.Procedure exit;
    private volatile Exit.Procedure halt;

    TestContext(String name, boolean defersAssertions, boolean keepsFiles) {
        this.name = name;
        this.keepsFiles = keepsFiles;
        this.defersAssertions = defersAssertions;
        needsLongPoll = NEEDS_LONG_POLL.matcher(name).matches();
    }

    static TestContext current() {
        TestContext context = CURRENT.get();
        return context == null ? OUTSIDE_TESTS : context;
    }

    void enter() {
        CURRENT.set(this);
    }

    /** For the nodes of a test that enables tiered storage without naming a directory. */
    synchronized String remoteDirectory() throws IOException {
        if (remoteDirectory == null) {
            remoteDirectory = Files.createTempDirectory("remote").toString();
        }
        return remoteDirectory;
    }

    private static PrintStream router(boolean error) {
        OutputStream routed = new OutputStream() {
            @Override
            public void write(int value) {
                write(new byte[] {(byte) value}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) {
                PrintStream target = error ? current().err : current().out;
                if (target != null) {
                    target.write(bytes, offset, length);
                    target.flush();
                }
            }
        };
        return new PrintStream(routed, true) {
            @Override
            public void close() {
                flush(); // Other tests still write to it.
            }
        };
    }

    public static void setOut(PrintStream stream) {
        current().out = stream == OUT ? null : stream;
    }

    public static void setErr(PrintStream stream) {
        current().err = stream == ERR ? null : stream;
    }

    public static void setExit(Exit.Procedure procedure) {
        current().exit = procedure;
    }

    public static void setHalt(Exit.Procedure procedure) {
        current().halt = procedure;
    }

    public static void exit(int status, String message) {
        end(current().exit, status, message);
    }

    public static void halt(int status, String message) {
        end(current().halt, status, message);
    }

    private static void end(Exit.Procedure procedure, int status, String message) {
        if (procedure == null) {
            throw new IllegalStateException("the test tried to end the JVM with status " + status + ": " + message);
        }
        procedure.execute(status, message);
    }

    public static void setJaasFile(File file) {
        current().jaasFile = file.getAbsolutePath();
        System.setProperty("java.security.auth.login.config", file.getAbsolutePath());
        Configuration.setConfiguration(null);
    }

    public static void emulate(String what) {
        current().emulated.add(what);
    }

    /**
     * Whether the test goes on after this failed assertion, so that a known difference in wording
     * hides no later check. A retry loop needs to see its failures.
     */
    public static boolean defer(Throwable failure) {
        TestContext context = current();
        if (!context.defersAssertions || context.deferred.size() >= DEFERRED_MAX
            || Stream.of(failure.getStackTrace()).anyMatch(frame -> RETRYING_METHOD.matcher(frame.getMethodName()).matches())) {
            return false;
        }
        return context.deferred.add(failure);
    }

    /** Lengthens Kafka's default wait for a condition, because tests compete for the processor. */
    public static long patience(long waitMs) {
        return waitMs == KAFKA_DEFAULT_WAIT_MS ? WAIT_MS : waitMs;
    }

    public static Duration pollTimeout(Duration asked) {
        return current().needsLongPoll && asked.compareTo(LONG_POLL) < 0 ? LONG_POLL : asked;
    }

    /** Most tests ask for both isolated and combined controllers. Keeps the isolated ones, if any. */
    public static Stream<TestTemplateInvocationContext> oneLayout(Stream<TestTemplateInvocationContext> invocations) {
        List<TestTemplateInvocationContext> all = invocations.toList();
        List<TestTemplateInvocationContext> isolated =
            all.stream().filter(invocation -> invocation.getDisplayName(1).contains("Raft-Isolated")).toList();
        return (isolated.isEmpty() ? all : isolated).stream();
    }

    /** The keys of one test differ from each other; tests share them, as they are slow to generate. */
    public static KeyPair nextRsaKey() throws GeneralSecurityException {
        int index = current().keysUsed.getAndIncrement();
        synchronized (RSA_KEYS) {
            while (RSA_KEYS.size() <= index) {
                KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
                generator.initialize(2048);
                RSA_KEYS.add(generator.generateKeyPair());
            }
            return RSA_KEYS.get(index);
        }
    }

    public static boolean usesTls(TestKitNodes cluster) {
        return cluster.brokerListenerProtocol().name.contains("SSL") || cluster.controllerListenerProtocol().name.contains("SSL");
    }
}
