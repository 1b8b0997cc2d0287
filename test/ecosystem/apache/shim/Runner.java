package shim;

import java.io.FileWriter;
import java.io.IOException;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Usage: Runner JOBS RESULTS REPORTS THREADS SECONDS
 *
 * <p>Each line of JOBS has a class, "defer" or "stop" (what a failed assertion does), "keep" or
 * "discard" (the nodes' files after a failure), and methods that run together. Each finished method
 * appends a line to RESULTS: test, outcome, milliseconds, places of deferred assertions, emulations,
 * node exits, message. Fields are separated by tabs. REPORTS gets a file for each failure, and a
 * directory for the files that are kept. SECONDS limits one invocation of a method.
 */
public final class Runner {
    private static final long INTERRUPT_INTERVAL_MS = 5_000;
    private static final long RAMP_UP_MS = 20_000;
    /** Tests mostly wait, but time out if too many compete. Beyond this number, one starts only while a core is idle. */
    private static final int BUSY_THREADS_MAX = 14;
    private static final int INTERRUPTS_MAX = 6;
    private static final int MESSAGE_MAX = 600;
    /** System.err, before it is redirected to the tests. */
    private static final PrintStream CONSOLE = System.err;

    private final PrintWriter results;
    private final Path reports;
    private final long limitMs;

    /** The sum of all invocations of one method. */
    private static final class Result {
        final Set<String> deferredAt = new TreeSet<>();
        final Set<String> emulated = new TreeSet<>();
        final Set<String> exits = new TreeSet<>();
        int passed;
        int skipped;
        long elapsedMs;
        Throwable failure;
        String firstDeferred = "";

        String line(String test) {
            String outcome = failure != null ? "failed" : passed > 0 ? "passed" : skipped > 0 ? "disabled" : "missing";
            String message = failure != null ? summary(failure) : firstDeferred;
            return String.join("\t", test, outcome, String.valueOf(elapsedMs), String.join(",", deferredAt),
                String.join("; ", emulated), String.join("; ", exits), message);
        }
    }

    /** One line of JOBS, in a thread of its own. */
    private final class Job extends Thread implements TestExecutionListener {
        private final String className;
        private final Map<String, Result> methods = new LinkedHashMap<>();
        private final TestContext context;
        private volatile long sinceMs = nowMs();
        private volatile Throwable timeout;
        private volatile int interrupts;
        private boolean reported;

        Job(String line) {
            String[] fields = line.split("\t");
            className = fields[0];
            context = new TestContext(className + "#" + fields[3], fields[1].equals("defer"), fields[2].equals("keep"));
            Stream.of(fields).skip(3).forEach(method -> methods.put(method, new Result()));
            setDaemon(true);
        }

        @Override
        public void run() {
            context.enter();
            try {
                if (className.startsWith("org.apache.kafka.connect.")) forgetConnectors();
                var request = LauncherDiscoveryRequestBuilder.request().selectors(selectors())
                    .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                    .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled");
                // Kafka's filter, which is left out here, would drop the tests that it marks as flaky.
                LauncherFactory.create(LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build())
                    .execute(request.build(), this);
            } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
                record(List.copyOf(methods.keySet()), "discovery", e);
            }
            finish();
        }

        /** Connect's tests leave connectors and tasks in a static registry, and a later test would wait for them. */
        private static void forgetConnectors() throws ReflectiveOperationException {
            Class<?> registry = Class.forName("org.apache.kafka.connect.integration.RuntimeHandles");
            var handles = registry.getDeclaredField("connectorHandles");
            handles.setAccessible(true);
            ((Map<?, ?>) handles.get(registry.getMethod("get").invoke(null))).clear();
        }

        private List<DiscoverySelector> selectors() throws ClassNotFoundException {
            Class<?> type = Class.forName(className, false, Runner.class.getClassLoader());
            return ReflectionSupport.findMethods(type, method -> methods.containsKey(method.getName()) && method.getAnnotations().length > 0,
                    HierarchyTraversalMode.BOTTOM_UP).stream()
                .<DiscoverySelector>map(method -> DiscoverySelectors.selectMethod(type, method)).toList();
        }

        /** An event of the class concerns all of its methods. */
        private List<String> methodsOf(TestIdentifier id) {
            return id.getSource().orElse(null) instanceof MethodSource source ? List.of(source.getMethodName()) : List.copyOf(methods.keySet());
        }

        @Override
        public void executionSkipped(TestIdentifier id, String reason) {
            methodsOf(id).forEach(method -> methods.get(method).skipped++);
        }

        @Override
        public void executionFinished(TestIdentifier id, TestExecutionResult result) {
            if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
                executionSkipped(id, "an assumption does not hold");
            } else if (id.isTest() || result.getThrowable().isPresent()) {
                Thread.interrupted();
                record(methodsOf(id), id.getDisplayName(), timeout != null ? timeout : result.getThrowable().orElse(null));
            }
        }

        private synchronized void record(List<String> names, String invocation, Throwable failure) {
            for (String name : names) {
                Result result = methods.get(name);
                result.elapsedMs += nowMs() - sinceMs;
                result.passed += failure == null ? 1 : 0;
                result.failure = result.failure != null ? result.failure : failure;
                result.emulated.addAll(context.emulated);
                result.exits.addAll(context.exits);
                context.deferred.forEach(assertion -> result.deferredAt.add(place(assertion)));
                if (result.firstDeferred.isEmpty() && !context.deferred.isEmpty()) {
                    result.firstDeferred = summary(context.deferred.get(0));
                }
            }
            if (failure != null || !context.deferred.isEmpty() || !context.exits.isEmpty()) {
                writeReport(names.get(0), invocation, failure);
            }
            if (context.keepsFiles && (failure != null || !context.exits.isEmpty())) {
                keepFiles(names.get(0));
            }
            context.deferred.clear();
            sinceMs = nowMs();
            timeout = null;
            interrupts = 0;
        }

        private void writeReport(String method, String invocation, Throwable failure) {
            StringWriter traces = new StringWriter();
            context.deferred.forEach(assertion -> assertion.printStackTrace(new PrintWriter(traces)));
            if (failure != null) {
                failure.printStackTrace(new PrintWriter(traces));
            }
            StringBuilder text = new StringBuilder("##### " + invocation + " " + context.exits + "\n");
            traces.toString().lines().filter(line -> !line.matches("\\s*at (org\\.junit|java\\.base|shim\\.Runner).*"))
                .forEach(line -> text.append(line).append('\n'));
            try {
                for (Node node : context.nodes) {
                    text.append(node.report());
                }
                Files.write(reports.resolve(className + "#" + method + ".txt"), text.toString().getBytes(StandardCharsets.UTF_8),
                    StandardOpenOption.CREATE, StandardOpenOption.APPEND);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        /** Only at a method's first failure. */
        private void keepFiles(String method) {
            Path target = reports.resolve(className + "#" + method);
            try {
                if (!context.nodes.isEmpty() && !Files.exists(target)) {
                    NodeFiles.keep(context, target);
                }
            } catch (IOException | InterruptedException e) {
                CONSOLE.println("could not keep the files in " + target + ": " + e);
            }
        }

        /** Interrupts a test that is over its time limit. Returns true once it is given up. */
        boolean enforceLimit() {
            if (nowMs() - sinceMs < limitMs + interrupts * INTERRUPT_INTERVAL_MS) {
                return false;
            }
            if (interrupts == 0) {
                Throwable stack = new Error("time limit of " + limitMs + " ms");
                stack.setStackTrace(getStackTrace());
                timeout = stack;
            }
            interrupt();
            if (++interrupts <= INTERRUPTS_MAX) {
                return false;
            }
            record(List.copyOf(methods.keySet()), "given up", timeout);
            finish();
            return true;
        }

        private synchronized void finish() {
            if (reported) {
                return;
            }
            reported = true;
            context.over = true;
            context.nodes.forEach(Node::kill);
            methods.forEach((name, result) -> {
                result.exits.addAll(context.exits);
                results.println(result.line(className + "#" + name));
            });
            for (Node node : context.nodes) {
                Servers.forget(node);
                try {
                    node.files.delete();
                } catch (IOException e) {
                    continue; // The whole temporary directory is deleted after the run.
                }
            }
        }
    }

    private Runner(PrintWriter results, Path reports, long limitMs) {
        this.results = results;
        this.reports = reports;
        this.limitMs = limitMs;
    }

    private static long nowMs() {
        return System.nanoTime() / 1_000_000;
    }

    /** The line of the test that made an assertion. */
    private static String place(Throwable assertion) {
        return Stream.of(assertion.getStackTrace()).filter(frame -> !frame.getClassName().matches("(org\\.junit|java|scala|shim)\\..*"))
            .limit(1).map(frame -> frame.getFileName() + ":" + frame.getLineNumber()).collect(Collectors.joining());
    }

    private static String summary(Throwable failure) {
        Throwable root = failure;
        for (int depth = 0; root.getCause() != null && depth < 20; depth++) {
            root = root.getCause();
        }
        String text = (root instanceof StandIn.NeedsInternals || root == failure ? root.toString() : failure + " <- " + root)
            .replaceAll("\\b(org|java|shim)\\.[a-z0-9.]*(?=[A-Z]\\w*(Exception|Error|In\\$))", "").replaceAll("\\s+", " ");
        return text.substring(0, Math.min(MESSAGE_MAX, text.length()));
    }

    /** The fourth field of /proc/loadavg starts with the number of runnable threads, which includes this one. */
    private static boolean hasIdleCore() throws IOException {
        int runnable = Integer.parseInt(Files.readAllLines(Path.of("/proc/loadavg")).get(0).split("[ /]")[3]);
        return runnable <= Runtime.getRuntime().availableProcessors();
    }

    private void run(List<String> jobs, int threads) throws InterruptedException, IOException {
        Deque<String> waiting = new ArrayDeque<>(jobs);
        List<Job> running = new ArrayList<>();
        long startMs = nowMs();
        while (!waiting.isEmpty() || !running.isEmpty()) {
            running.removeIf(job -> !job.isAlive() || job.enforceLimit());
            // The first tests load the classes, and would time out if many of them waited for each other.
            long finished = jobs.size() - waiting.size() - running.size();
            long allowed = Math.min(threads, 1 + finished + (nowMs() - startMs) / RAMP_UP_MS);
            if (!waiting.isEmpty() && running.size() < allowed && (running.size() < BUSY_THREADS_MAX || hasIdleCore())) {
                Job job = new Job(waiting.poll());
                running.add(job);
                job.start();
            }
            Thread.sleep(50);
        }
    }

    public static void main(String[] arguments) throws Exception {
        System.setOut(TestContext.OUT);
        System.setErr(TestContext.ERR);
        int status = 0;
        try (PrintWriter results = new PrintWriter(new FileWriter(arguments[1], StandardCharsets.UTF_8, true), true)) {
            new Runner(results, Path.of(arguments[2]), Long.parseLong(arguments[4]) * 1000)
                .run(Files.readAllLines(Path.of(arguments[0])), Integer.parseInt(arguments[3]));
        } catch (IOException | RuntimeException e) {
            e.printStackTrace(CONSOLE);
            status = 1;
        }
        Runtime.getRuntime().halt(status); // Tests leave threads behind.
    }
}
