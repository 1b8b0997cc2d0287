package dohle;

import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A server for JUnit 5 tests:
 *
 * <pre>{@code @RegisterExtension final DohleExtension dohle = new DohleExtension(new Options().topic("words", 3));}</pre>
 *
 * <p>In an instance field, each test has its own server. In a static field, the tests of the class share one, and
 * {@link #reset} is called after each, so they must not run concurrently. A failed test's exception gets the server's log.
 */
public final class DohleExtension extends Dohle implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback {
    private volatile boolean shared;

    public DohleExtension() {
        this(new Options());
    }

    public DohleExtension(Options options) {
        super(options);
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        shared = true;
        beforeEach(context);
    }

    /** JUnit closes its store after all other extensions, so that their clients stop before the server does. */
    @Override
    public void beforeEach(ExtensionContext context) {
        context.getStore(ExtensionContext.Namespace.GLOBAL).getOrComputeIfAbsent(this, key -> new Closer());
        server();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        context.getExecutionException().ifPresent(failure -> failure.addSuppressed(new ServerLog(log())));
        if (shared) reset();
    }

    /** JUnit closes a CloseableResource up to 5.12, and an AutoCloseable from 5.13 on. */
    private final class Closer implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            discard();
        }
    }

    private static final class ServerLog extends Exception {
        private static final long serialVersionUID = 1;

        ServerLog(String log) {
            super("Dohle log:\n" + log, null, false, false);
        }
    }
}
