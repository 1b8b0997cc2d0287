package dohle;

import java.io.IOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A server for JUnit tests:
 *
 * <pre>{@code @RegisterExtension final DohleExtension dohle = new DohleExtension(new Options().topic("words", 3));}</pre>
 *
 * <p>In an instance field, each test has its own server. In a static field, the tests of the class share one, as do subclasses that run
 * at the same time; a later subclass gets a new, empty server on the same ports. A shared server is {@link #reset} whenever no test
 * is running. A failed test's exception gets the server's log.
 */
public final class DohleExtension extends Dohle implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback {
    private static final Pattern PORT_IN_USE = Pattern.compile("could not listen on (?:\\S+ = )?\\S*:(\\d+)");
    /** The servers that only a cached Spring context may still use, by the addresses that they hold. */
    private static final Map<DohleExtension, String> IDLE = new ConcurrentHashMap<>();

    private enum Lifetime { TEST, CLASSES, SPRING_CACHE, JVM }

    private final Set<String> runningTests = new HashSet<>();
    private Lifetime lifetime = Lifetime.TEST;
    private int users;
    /** The arguments that give the next server the ports of the previous one. */
    private List<String> samePorts;

    public DohleExtension() {
        this(new Options());
    }

    public DohleExtension(Options options) {
        super(options);
    }

    /**
     * Keeps the server of a static field, with its data, until the JVM exits: for all classes that inherit the field, and for clients
     * that outlive them. A Spring test without {@code @DirtiesContext} on its class needs no such call.
     */
    public synchronized DohleExtension keepUntilExit() {
        lifetime = Lifetime.JVM;
        return this;
    }

    @Override
    public synchronized void beforeAll(ExtensionContext context) {
        if (lifetime == Lifetime.TEST) lifetime = Lifetime.CLASSES;
        if (lifetime == Lifetime.CLASSES && Spring.cachesContext(context.getRequiredTestClass())) lifetime = Lifetime.SPRING_CACHE;
        use(context);
    }

    @Override
    public synchronized void beforeEach(ExtensionContext context) {
        if (lifetime == Lifetime.JVM && users == 0) throw new DohleException("keepUntilExit needs a static field");
        runningTests.add(context.getUniqueId());
        use(context);
    }

    @Override
    public synchronized void afterEach(ExtensionContext context) {
        boolean wasRunning = runningTests.remove(context.getUniqueId());
        context.getExecutionException().filter(_ -> isStarted()).ifPresent(failure -> failure.addSuppressed(new ServerLog(log())));
        if (lifetime != Lifetime.TEST && wasRunning && runningTests.isEmpty() && isStarted()) reset();
    }

    @Override
    Server launch(List<String> arguments) throws IOException {
        if (samePorts != null) {
            try {
                return super.launch(samePorts);
            } catch (DohleException e) { // A port has been taken since, or the options choose the ports.
                samePorts = null;
            }
        }
        while (true) {
            try {
                return super.launch(arguments);
            } catch (DohleException e) {
                Matcher port = PORT_IN_USE.matcher(e.getMessage());
                if (!port.find() || !freePort(port.group(1))) throw e;
            }
        }
    }

    /** Classes that choose the same port take turns, even if Spring has cached the context of an earlier one. */
    private static boolean freePort(String port) {
        for (Map.Entry<DohleExtension, String> idle : IDLE.entrySet()) {
            if (!(idle.getValue() + ",").contains(":" + port + ",")) continue;
            synchronized (idle.getKey()) {
                if (IDLE.remove(idle.getKey()) == null) continue;
                idle.getKey().discard();
                return true;
            }
        }
        return false;
    }

    /** JUnit closes its store after all other extensions, so that their clients stop before the server does. */
    private void use(ExtensionContext context) {
        IDLE.remove(this);
        context.getStore(ExtensionContext.Namespace.GLOBAL).computeIfAbsent(this, _ -> {
            users++;
            return new User();
        });
        server();
    }

    private synchronized void release() {
        if (--users > 0 || lifetime == Lifetime.JVM || !isStarted()) return;
        if (lifetime == Lifetime.SPRING_CACHE) {
            IDLE.put(this, ready().has("registry") ? bootstrap() + "," + registryUrl() : bootstrap());
            return;
        }
        if (lifetime == Lifetime.CLASSES) samePorts = portArguments();
        discard();
    }

    private List<String> portArguments() {
        List<String> arguments = new ArrayList<>(List.of("--port", bootstrap()));
        if (ready().has("registry")) arguments.addAll(List.of("--set", "dohle.registry.listener=" + URI.create(registryUrl()).getAuthority()));
        return arguments;
    }

    /** A class or a test. */
    private final class User implements AutoCloseable {
        @Override
        public void close() {
            release();
        }
    }

    private static final class ServerLog extends Exception {
        private static final long serialVersionUID = 1;

        ServerLog(String log) {
            super("Dohle log:\n" + log, null, false, false);
        }
    }
}
