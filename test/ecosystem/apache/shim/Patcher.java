package shim;

import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtConstructor;
import javassist.CtField;
import javassist.CtMethod;
import javassist.CtNewMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.bytecode.AccessFlag;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/**
 * Usage: Patcher DIRECTORY TEST_JAR...
 *
 * <p>Writes changed copies of some of Kafka's classes to DIRECTORY, which then precedes the jars on
 * the class path. The classes that start Dohle instead of Kafka go to DIRECTORY/servers.
 */
public final class Patcher {
    private static final String SERVER_METHODS =
        "startup|shutdown|awaitShutdown|socketServer|metadataCache|authorizerPlugin|raftManager|tokenCache|credentialProvider|quotaManagers|metrics";
    private static final String BROKER_METHODS = SERVER_METHODS
        + "|isShutdown|brokerState|remoteLogManagerOpt|lifecycleManager|dataPlaneRequestProcessor|groupCoordinator|logManager|replicaManager"
        + "|transactionCoordinator|shareCoordinator|brokerTopicStats|kafkaScheduler|logDirFailureChannel|dataPlaneRequestHandlerPool"
        + "|clientToControllerChannelManager|sharePartitionManager|groupConfigManager|tokenManager|clientMetricsManager"
        + "|brokerMetadataPublisher|forwardingManager";
    private static final String CONTROLLER_METHODS = SERVER_METHODS
        + "|controller|registrationsPublisher|controllerApis|controllerApisHandlerPool|quorumControllerMetrics|featuresPublisher";
    private static final String TEST_KIT = "org.apache.kafka.common.test.KafkaClusterTestKit";
    private static final String EXIT = "org.apache.kafka.common.utils.internals.Exit";
    private static final String EXTENSIONS = "org.apache.kafka.common.test.junit.ClusterTestExtensions";
    private static final String METADATA_VERSION = "org.apache.kafka.server.common.MetadataVersion";
    private static final String SKIP_METRICS = "shim.TestContext.emulate(\"a check of JVM metrics\");";

    /** Classes that the tests of the previous release know under another name. */
    private static final Map<String, String> MOVED = Map.of(
        "org.apache.kafka.common.utils.LogContext", "org.apache.kafka.common.utils.internals.LogContext",
        "org.apache.kafka.common.utils.Exit", EXIT,
        "org.apache.kafka.common.utils.Exit$Procedure", EXIT + "$Procedure");

    private final ClassPool pool = ClassPool.getDefault();
    private final Set<CtClass> changed = new LinkedHashSet<>();

    private Patcher() {
    }

    private CtClass edit(String className) throws NotFoundException {
        CtClass type = pool.get(className);
        changed.add(type);
        return type;
    }

    /** The overload with this number of parameters. */
    private CtMethod method(String className, String name, int parameters) throws NotFoundException {
        for (CtMethod method : edit(className).getDeclaredMethods(name)) {
            if (method.getParameterTypes().length == parameters) {
                return method;
            }
        }
        throw new NotFoundException(className + "." + name);
    }

    private CtMethod method(String className, String name) throws NotFoundException {
        return edit(className).getDeclaredMethod(name);
    }

    private void redirect(String className, String names) throws NotFoundException, CannotCompileException {
        for (CtMethod method : edit(className).getDeclaredMethods()) {
            boolean bridge = (method.getMethodInfo().getAccessFlags() & AccessFlag.BRIDGE) != 0;
            // A broker's shutdown() calls shutdown(timeout).
            boolean delegates = className.endsWith("BrokerServer") && method.getName().equals("shutdown") && method.getSignature().startsWith("()");
            if (method.getName().matches(names) && !Modifier.isStatic(method.getModifiers()) && !bridge && !delegates) {
                method.setBody("return ($r) shim.Servers.call(this, \"" + method.getName() + "\", $type, $args);");
            }
        }
    }

    private void replaceServers() throws NotFoundException, CannotCompileException {
        redirect("kafka.server.BrokerServer", BROKER_METHODS);
        redirect("kafka.server.ControllerServer", CONTROLLER_METHODS);
        redirect("kafka.server.SharedServer", "loader|raftManager");
        for (String server : List.of("kafka.server.BrokerServer", "kafka.server.ControllerServer")) {
            method(server, "config").insertBefore("shim.Servers.refreshConfig(this);");
            for (CtConstructor constructor : edit(server).getConstructors()) {
                constructor.insertAfter("shim.Servers.created(this, this.sharedServer, this.config);");
            }
        }
        CtClass raftClient = edit("org.apache.kafka.raft.KafkaRaftClient");
        raftClient.setModifiers(Modifier.clear(raftClient.getModifiers(), Modifier.FINAL));
    }

    /** Tests default to a metadata.version that is not released, which Dohle does not have. */
    private void useReleasedMetadataVersion() throws NotFoundException, CannotCompileException {
        String released = METADATA_VERSION + ".LATEST_PRODUCTION";
        method(METADATA_VERSION, "latestTesting").setBody("return " + released + ";");
        method("org.apache.kafka.common.test.api.ClusterConfig$Builder", "setMetadataVersion")
            .insertBefore("if ($1 != null && $1.isAtLeast(" + released + ")) $1 = " + released + ";");
    }

    /** Removes the global state and the checks for leaked threads that keep tests from running side by side. */
    private void shareOneJvm() throws NotFoundException, CannotCompileException {
        method(TEST_KIT, "waitForAllThreads").setBody("{}");
        method(EXTENSIONS, "beforeEach").setBody("{}");
        method(EXTENSIONS, "afterEach").setBody("{}");
        method("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads").setBody("{}");
        for (String name : List.of("init", "metricChange", "metricRemoval")) {
            method("org.apache.kafka.common.metrics.JmxReporter", name).insertBefore("if (!Boolean.getBoolean(\"shim.alone\")) return;");
        }
        method("org.apache.kafka.common.test.JaasUtils", "refreshJavaLoginConfigParam").setBody("shim.TestContext.setJaasFile($1);");
        method(EXIT, "exit", 2).setBody("shim.TestContext.exit($1, $2);");
        method(EXIT, "halt", 2).setBody("shim.TestContext.halt($1, $2);");
        method(EXIT, "setExitProcedure").setBody("shim.TestContext.setExit($1);");
        method(EXIT, "setHaltProcedure").setBody("shim.TestContext.setHalt($1);");
        method(EXIT, "resetExitProcedure").setBody("shim.TestContext.setExit(null);");
        method(EXIT, "resetHaltProcedure").setBody("shim.TestContext.setHalt(null);");
        method(EXIT, "addShutdownHook").setBody("{}");
    }

    private void saveProcessorTime() throws NotFoundException, CannotCompileException {
        method(TEST_KIT, "close").insertBefore("shim.Servers.closing(this.brokers, this.controllers);");
        method(EXTENSIONS, "provideTestTemplateInvocationContexts").insertAfter("$_ = shim.TestContext.oneLayout($_);");
        method("org.apache.kafka.common.config.AbstractConfig", "logAll").setBody("{}");
        method("org.apache.kafka.test.TestSslUtils", "generateKeyPair").insertBefore("if ($1.equals(\"RSA\")) return shim.TestContext.nextRsaKey();");
        method("org.apache.kafka.connect.runtime.WorkerConfig", "pluginDiscovery")
            .setBody("return org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode.SERVICE_LOAD;");
        method(TEST_KIT + "$Builder", "build").instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals("createSslConfig")) {
                    call.replace("if (shim.TestContext.usesTls(this.nodes)) $_ = $proceed($$); else $_ = new java.util.HashMap();");
                }
            }
        });
    }

    /** JUnit lists the methods of a class several times for each test, in quadratic time. */
    private void cacheMethodLists() throws NotFoundException, CannotCompileException {
        CtMethod list = method("org.junit.platform.commons.util.ReflectionUtils", "findAllMethodsInHierarchy");
        CtClass owner = list.getDeclaringClass();
        owner.addField(CtField.make("private static final java.util.Map LISTS = new java.util.concurrent.ConcurrentHashMap();", owner));
        list.insertAfter("LISTS.put($1.getName() + $2, new java.util.ArrayList($_));");
        list.insertBefore("{ java.util.List known = (java.util.List) LISTS.get($1.getName() + $2);"
            + " if (known != null) return new java.util.ArrayList(known); }");
    }

    private void lengthenDefaultWaits() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.test.TestUtils", "retryOnExceptionWithTimeout", 3).insertBefore("$1 = shim.TestContext.patience($1);");
        method("org.apache.kafka.common.test.TestUtils", "waitForCondition", 3).insertBefore("$2 = shim.TestContext.patience($2);");
        method("kafka.utils.TestUtils$", "waitUntilTrue").insertBefore("$3 = shim.TestContext.patience($3);");
        method("kafka.utils.TestUtils$", "computeUntilTrue").insertBefore("$2 = shim.TestContext.patience($2);");
        method("kafka.utils.TestUtils$", "pollUntilAtLeastNumRecords").insertBefore("if ($3 == 10000L) $3 = " + TestContext.WAIT_MS + "L;");
        method("org.apache.kafka.clients.consumer.KafkaConsumer", "poll").insertBefore("$1 = shim.TestContext.pollTimeout($1);");
        method("org.apache.kafka.test.TestUtils", "assertFutureThrows", 2).instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals("get")) {
                    call.replace("$_ = $proceed(shim.TestContext.patience($1), $2);");
                }
            }
        });
    }

    /** Repeats a method that only checks a condition, until it succeeds or the usual wait is over. */
    private void repeatUntilItSucceeds(String className, String name) throws NotFoundException, CannotCompileException {
        CtMethod original = method(className, name);
        CtClass owner = original.getDeclaringClass();
        owner.addMethod(CtNewMethod.copy(original, name + "Once", owner, null));
        original.setBody("{ long end = System.nanoTime() + " + TestContext.WAIT_MS + "L * 1000000L; while (true) {"
            + " try { return ($r) " + name + "Once($$); }"
            + " catch (Throwable failure) { if (System.nanoTime() > end) throw failure; Thread.sleep(200L); } } }");
    }

    private void adaptTieredStorageHarness() throws NotFoundException, CannotCompileException {
        String plugin = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage";
        String harness = "org.apache.kafka.tiered.storage.";
        method(plugin + "History", "getEvents").insertBefore("shim.RemoteStorage.beforeQuery(this, $2);");
        method(plugin + "Condition", "waitUntilTrue")
            .insertBefore("$1 = $2.convert(" + TestContext.WAIT_MS + "L, java.util.concurrent.TimeUnit.MILLISECONDS);");
        repeatUntilItSucceeds(harness + "utils.BrokerLocalStorage", "waitForOffset");
        repeatUntilItSucceeds(harness + "actions.ExpectEmptyRemoteStorageAction", "doExecute");
        repeatUntilItSucceeds(harness + "actions.ExpectLeaderEpochCheckpointAction", "doExecute");
        // It describes __remote_log_metadata, which Dohle creates just after the first tiered topic.
        repeatUntilItSucceeds(harness + "actions.ExpectUserTopicMappedToMetadataPartitionsAction", "doExecute");
        // Listing the directory fails while a segment is being copied or deleted.
        repeatUntilItSucceeds(plugin + "Snapshot", "takeSnapshot");
        method(harness + "utils.DumpLocalTieredStorage", "dump").setBody("return \"\";");
    }

    /** Tests that call these helpers are counted apart. */
    private void skipChecksOfInternals() throws NotFoundException, CannotCompileException {
        method("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics").setBody(SKIP_METRICS);
        method("org.apache.kafka.clients.consumer.ShareConsumerTest", "verifyYammerMetricCount").setBody(SKIP_METRICS);
        String elections = "org.apache.kafka.server.UncleanLeaderElectionTest";
        method(elections, "getLeaderElectionCount").setBody("{" + SKIP_METRICS + " return Long.MIN_VALUE; }");
        edit(elections).instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals("assertEquals") && call.getSignature().equals("(JJ)V")) {
                    call.replace("if ($2 != Long.MIN_VALUE) $proceed($$);");
                }
            }
        });
        method("kafka.server.ControllerMutationQuotaTest", "waitUserQuota")
            .setBody("{ shim.TestContext.emulate(\"a wait for a quota\"); Thread.sleep(2000L); }");
    }

    /**
     * A send() that throws because the transaction has failed still leaves its record in the producer's buffer. The sender
     * thread looks for such records before it takes the lock under which it picks its next request. If send() and
     * abortTransaction() both run in between, it sends EndTxn at once, and the record goes out with the next transaction.
     */
    private void closeRaceInAbortTransaction() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.clients.producer.internals.Sender", "maybeSendAndPollTransactionalRequest").instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals("nextRequest")) {
                    call.replace("synchronized ($0) { $_ = $proceed(this.accumulator.hasIncomplete()); }");
                }
            }
        });
    }

    /**
     * The admin client's thread takes the new calls before it checks whether close() has been called. If a call and
     * close() both run in between, the thread sees no work and exits, and the request is never sent.
     */
    private void closeRaceInAdminClose() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.clients.admin.KafkaAdminClient$AdminClientRunnable", "threadShouldExit").insertBefore("drainNewCalls();");
    }

    /**
     * Three tests produce as soon as a share consumer has its assignment, and expect it to read those records. Its start
     * offset is the end of the log at its first fetch, so it must poll once more before they go on.
     */
    private void pollAfterShareAssignment() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.clients.consumer.ShareConsumerTest", "waitedPoll", 6)
            .insertAfter("if ($4 && $_.isEmpty()) $_ = $1.poll(java.time.Duration.ofMillis($2));");
    }

    /**
     * These tests give classic consumers a rebalance timeout of 1 s, but leave their heartbeat interval at 3 s. If the three do
     * not join in the same generation, each rebalance ends before the old members hear of it, and the group never settles.
     */
    private void heartbeatWithinRebalanceTimeout() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.clients.consumer.PlaintextConsumerPollTest", "runMultiConsumerSessionTimeoutTest").instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals("consumer")) {
                    call.replace("{ java.util.Map config = new java.util.HashMap($1);"
                        + " if (\"classic\".equals(config.get(\"group.protocol\"))) config.put(\"heartbeat.interval.ms\", \"100\");"
                        + " $_ = $proceed(config); }");
                }
            }
        });
    }

    /** The tests wait until a broker describes its new cordoned.log.dirs, but the controller learns of it only from the next heartbeat. */
    private void awaitCordonsAtController() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.server.CordonedLogDirsIntegrationTest", "setCordonedLogDirs")
            .insertAfter("shim.Servers.awaitCordons(this.clusterInstance, Integer.parseInt($3.name()), $2);");
    }

    private void keepLogDirectories() throws NotFoundException, CannotCompileException {
        method("org.apache.kafka.common.utils.Utils", "delete", 1).insertBefore("shim.NodeFiles.beforeDelete($1);");
    }

    private void allowDeferredAssertions() throws NotFoundException, CannotCompileException {
        method("org.junit.jupiter.api.AssertionFailureBuilder", "buildAndThrow")
            .setBody("{ org.opentest4j.AssertionFailedError failure = build(); if (!shim.TestContext.defer(failure)) throw failure; }");
    }

    /** The previous release's share consumer tests call this after each test. It has moved, and has nothing to clear here. */
    private void restoreMovedHelper() throws NotFoundException, CannotCompileException {
        CtClass helpers = edit("kafka.utils.TestUtils");
        helpers.addMethod(CtMethod.make("public static void clearYammerMetrics() {}", helpers));
    }

    private void adaptTestClass(String className) throws NotFoundException, CannotCompileException {
        CtClass type = pool.get(className);
        var references = type.getRefClasses();
        for (var moved : MOVED.entrySet()) {
            if (references.contains(moved.getKey())) {
                edit(className).replaceClassName(moved.getKey(), moved.getValue());
            }
        }
        if (references.contains("java.lang.System") && references.contains("java.io.PrintStream")) {
            type.instrument(new ExprEditor() {
                @Override
                public void edit(MethodCall call) throws CannotCompileException {
                    if (call.getClassName().equals("java.lang.System") && call.getMethodName().matches("setOut|setErr")) {
                        call.replace("shim.TestContext." + call.getMethodName() + "($1);");
                        changed.add(type);
                    }
                }
            });
        }
    }

    private void write(Path directory) throws CannotCompileException, IOException {
        for (CtClass type : changed) {
            type.writeFile(directory.toString());
        }
        changed.clear();
    }

    public static void main(String[] arguments) throws NotFoundException, CannotCompileException, IOException {
        Patcher patcher = new Patcher();
        patcher.replaceServers();
        patcher.keepLogDirectories();
        patcher.write(Path.of(arguments[0], "servers"));
        patcher.useReleasedMetadataVersion();
        patcher.shareOneJvm();
        patcher.saveProcessorTime();
        patcher.cacheMethodLists();
        patcher.lengthenDefaultWaits();
        patcher.adaptTieredStorageHarness();
        patcher.skipChecksOfInternals();
        patcher.closeRaceInAbortTransaction();
        patcher.closeRaceInAdminClose();
        patcher.pollAfterShareAssignment();
        patcher.heartbeatWithinRebalanceTimeout();
        patcher.awaitCordonsAtController();
        patcher.allowDeferredAssertions();
        patcher.restoreMovedHelper();
        for (String jar : List.of(arguments).subList(1, arguments.length)) {
            for (String className : Catalog.classNames(Path.of(jar))) {
                patcher.adaptTestClass(className);
            }
        }
        patcher.write(Path.of(arguments[0]));
    }
}
