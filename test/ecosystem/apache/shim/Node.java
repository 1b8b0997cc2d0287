package shim;

import java.io.BufferedReader;
import java.io.DataInputStream;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.image.MetadataImage;

/** One Dohle process, in the directories that Kafka's test harness has formatted. */
final class Node {
    private static final long START_MS = 120_000;
    private static final long STOP_MS = 60_000;
    /** A controller may not be ready until the test has started other nodes. */
    private static final long CONTROLLER_START_MS = 10_000;
    private static final int TERMINATED_STATUS = 128 + 15; // Before the node has set up its signal handling.
    private static final int KILLED_STATUS = 128 + 9;
    private static final int SOCKET_TIMEOUT_MS = 60_000;
    private static final int LOG_TAIL_CHARACTERS = 30_000;

    final TestContext context = TestContext.current();
    final int id;
    final int httpPort = Ports.next();
    final boolean isBroker;
    final boolean isController;
    /** By listener name. They stay the same over a restart. */
    final Map<String, Integer> ports = new ConcurrentHashMap<>();
    final PrincipalRelay relay = new PrincipalRelay();
    volatile SharedServer shared;
    volatile KafkaConfig config;
    /** The directory of LocalTieredStorage, or null without tiered storage. */
    volatile String remoteDirectory;
    /** Null until a test asks for it. */
    volatile RemoteStorage remoteStorage;

    private final Path home = Files.createTempDirectory("node");
    final NodeFiles files = new NodeFiles(this, home);
    private final MetadataReplay metadata = new MetadataReplay(this);
    private volatile Run run;
    private volatile boolean brokerUp;
    private volatile boolean brokerStopped;

    /** One start of the process. */
    private static final class Run {
        final Process process;
        final boolean withBroker;
        /** False if the process ended before its ready line. */
        final CompletableFuture<Boolean> ready = new CompletableFuture<>();
        volatile boolean endExpected;

        Run(Process process, boolean withBroker) {
            this.process = process;
            this.withBroker = withBroker;
        }
    }

    Node(SharedServer shared, KafkaConfig config) throws IOException {
        this.shared = shared;
        this.config = config;
        id = config.nodeId();
        String roles = String.valueOf(config.originals().get("process.roles"));
        isBroker = roles.contains("broker");
        isController = roles.contains("controller");
    }

    boolean running() {
        return run != null && run.process.isAlive();
    }

    boolean brokerRunning() {
        return brokerUp && running();
    }

    boolean brokerStopped() {
        return brokerStopped;
    }

    MetadataImage image() {
        return metadata.image();
    }

    int boundPort(String listener) {
        Integer port = ports.get(listener);
        if (port == null) {
            throw new KafkaException("node " + id + " has no listener " + listener);
        }
        return port;
    }

    void startBroker() throws Exception {
        synchronized (this) {
            if (brokerRunning()) {
                return;
            }
            if (running() && !run.withBroker) {
                stop(STOP_MS);
            }
            brokerStopped = false;
            if (!running()) {
                launch(true);
            }
        }
        if (!awaitReady(START_MS)) {
            throw new IllegalStateException("node " + id + " was not ready after " + START_MS + " ms");
        }
        brokerUp = true;
    }

    synchronized void stopBroker(long timeoutMs) throws Exception {
        if (run == null || !run.withBroker) {
            return;
        }
        image(); // Tests read the metadata of stopped brokers.
        brokerUp = false;
        brokerStopped = true;
        boolean wasRunning = running() && !run.endExpected;
        stop(Math.min(timeoutMs, STOP_MS));
        if (isController && wasRunning) {
            context.emulated.add("stopping only the broker of a combined node");
            launch(false);
            awaitReady(CONTROLLER_START_MS);
        }
    }

    void startController() throws Exception {
        synchronized (this) {
            if (!running()) {
                launch(isBroker && !brokerStopped);
            }
        }
        awaitReady(CONTROLLER_START_MS);
    }

    synchronized void stopController() throws Exception {
        stop(STOP_MS);
    }

    private void launch(boolean withBroker) throws Exception {
        if (context.over) {
            throw new IllegalStateException("the test is over");
        }
        if (run == null) {
            writeDirectoryIds();
        }
        relay.close();
        Path file = home.resolve("server.properties");
        try (OutputStream out = Files.newOutputStream(file)) {
            new NodeConfig(this, withBroker).build().store(out, null);
        }
        ProcessBuilder builder = new ProcessBuilder(System.getProperty("shim.dohle"), "start", "--config", file.toString())
            .redirectInput(new File("/dev/null"))
            .redirectError(ProcessBuilder.Redirect.appendTo(home.resolve("log").toFile()));
        passSecurityFiles(builder.environment());
        Run started = new Run(builder.start(), withBroker);
        run = started;
        inBackground(() -> watch(started));
    }

    /** The test kit gives its servers other directory ids in memory than it writes to disk. */
    private void writeDirectoryIds() throws IOException {
        for (var directory : shared.metaPropsEnsemble().logDirProps().entrySet()) {
            Path file = Path.of(directory.getKey(), "meta.properties");
            var directoryId = directory.getValue().directoryId();
            if (Files.exists(file) && directoryId.isPresent()) {
                Files.writeString(file, Files.readString(file).replaceAll("directory.id=.*", "directory.id=" + directoryId.get()));
            }
        }
    }

    /** The system properties belong to this test only if it runs alone. */
    private void passSecurityFiles(Map<String, String> environment) {
        boolean alone = Boolean.getBoolean("shim.alone");
        String jaas = alone ? System.getProperty("java.security.auth.login.config") : context.jaasFile;
        String kerberos = alone ? System.getProperty("java.security.krb5.conf") : null;
        String options = jaas != null && new File(jaas).exists() ? "-Djava.security.auth.login.config=" + jaas : "";
        if (kerberos != null && new File(kerberos).exists()) {
            options += " -Djava.security.krb5.conf=" + kerberos;
            environment.put("KRB5_CONFIG", kerberos);
        }
        environment.put("KAFKA_OPTS", options);
    }

    private Void watch(Run watched) throws InterruptedException {
        try (BufferedReader out = watched.process.inputReader()) {
            for (String line = out.readLine(); line != null; line = out.readLine()) {
                if (line.contains("dohle is ready")) {
                    watched.ready.complete(true);
                }
            }
        } catch (IOException e) {
            watched.ready.complete(false); // Destroying a process closes its streams.
        }
        watched.process.waitFor();
        noteUnexpectedEnd(watched);
        watched.ready.complete(false);
        return null;
    }

    private void noteUnexpectedEnd(Run ended) {
        if (!ended.process.isAlive() && !ended.endExpected) {
            context.exits.add("node " + id + " exited with status " + ended.process.exitValue());
        }
    }

    private boolean awaitReady(long timeoutMs) throws Exception {
        try {
            if (!run.ready.get(timeoutMs, TimeUnit.MILLISECONDS)) {
                throw new IllegalStateException("node " + id + " did not start");
            }
            return true;
        } catch (TimeoutException e) {
            return false;
        }
    }

    private void stop(long timeoutMs) throws Exception {
        Run stopping = run;
        if (stopping != null) {
            noteUnexpectedEnd(stopping);
            boolean killed = stopping.endExpected;
            stopping.endExpected = true;
            if (!killed) {
                stopping.process.toHandle().destroy(); // SIGTERM, without closing the streams.
                if (!stopping.process.waitFor(timeoutMs, TimeUnit.MILLISECONDS)) {
                    // Tests pass a short timeout to skip the controlled shutdown.
                    if (timeoutMs >= STOP_MS) {
                        context.exits.add("node " + id + " did not stop within " + STOP_MS + " ms");
                    }
                    stopping.process.destroyForcibly();
                } else if (stopping.process.exitValue() != 0 && stopping.process.exitValue() != TERMINATED_STATUS && !context.over) {
                    context.exits.add("node " + id + " stopped with status " + stopping.process.exitValue());
                }
            }
            stopping.process.waitFor();
        }
        relay.close();
    }

    /** Ends the process at the end of a test, when nobody needs a controlled shutdown. */
    void kill() {
        Run killed = run;
        if (killed != null) {
            noteUnexpectedEnd(killed);
            boolean ended = killed.endExpected || !killed.process.isAlive();
            killed.endExpected = true;
            killed.process.destroyForcibly();
            // The JVM learns late of a crash, so the status must show that the signal was the cause.
            // Process.onExit would need the common pool, in which a failed test may leave a blocked task.
            while (killed.process.isAlive()) {
                LockSupport.parkNanos(1_000_000);
            }
            int status = killed.process.exitValue();
            if (!ended && status != KILLED_STATUS) {
                context.exits.add("node " + id + " exited with status " + status);
            }
        }
        relay.close();
    }

    /** The configuration and the end of the log, for the report of a failure. */
    String report() throws IOException {
        if (run == null) {
            return "";
        }
        String log = new String(Files.readAllBytes(home.resolve("log")), StandardCharsets.UTF_8);
        return "=== node " + id + "\n" + Files.readString(home.resolve("server.properties"), StandardCharsets.ISO_8859_1)
            + log.substring(Math.max(0, log.length() - LOG_TAIL_CHARACTERS));
    }

    /** The value of a metric without labels, or -1 if the node does not respond. */
    long metric(String name) {
        try (Socket socket = connect(httpPort)) {
            socket.getOutputStream().write("GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            String prefix = name + " ";
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1).lines()
                .filter(line -> line.startsWith(prefix))
                .mapToLong(line -> (long) Double.parseDouble(line.substring(prefix.length())))
                .findFirst().orElse(-1);
        } catch (IOException e) {
            return -1;
        }
    }

    /** Sends a request to the controller listener or to the inter-broker listener. */
    AbstractResponse request(boolean toController, AbstractRequest request) throws IOException {
        ListenerName listener = toController ? new ListenerName(config.controllerListenerNames().get(0)) : config.interBrokerListenerName();
        if (config.effectiveListenerSecurityProtocolMap().get(listener) != SecurityProtocol.PLAINTEXT) {
            throw new StandIn.NeedsInternals("a request of the shim on a secured listener");
        }
        try (Socket socket = connect(boundPort(listener.value()))) {
            return exchange(socket, request);
        }
    }

    private static Socket connect(int port) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(SOCKET_TIMEOUT_MS);
        return socket;
    }

    static AbstractResponse exchange(Socket socket, AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "shim", 1);
        ByteBuffer body = request.serializeWithHeader(header);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
    }

    /** Runs a task that ends, normally or with an IOException, when its process or socket is closed. */
    static void inBackground(Callable<?> task) {
        Thread thread = new Thread(() -> {
            try {
                task.call();
            } catch (IOException | InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        }, "shim");
        thread.setDaemon(true);
        thread.start();
    }
}
