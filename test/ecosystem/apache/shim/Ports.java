package shim;

import java.util.concurrent.atomic.AtomicInteger;

/** Port numbers. Each JVM has its own network namespace, so counting is enough. */
public final class Ports {
    private static final int FIRST = 14_000;
    private static final int COUNT = 18_000; // Stays below the ports of outgoing connections.
    private static final AtomicInteger USED = new AtomicInteger();

    /** A socket factory that knows the ports that the test kit has promised. */
    public interface Reserved {
        /** Returns 0 if the listener has no reserved port. */
        int port(String listener);
    }

    private Ports() {
    }

    public static int next() {
        return FIRST + USED.getAndIncrement() % COUNT;
    }
}
