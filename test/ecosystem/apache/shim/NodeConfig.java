package shim;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;

/** Turns the configuration that a test gives a Kafka server into Dohle's configuration file. */
final class NodeConfig {
    private static final String AUTHORIZER = "authorizer.class.name";
    private static final String PRINCIPAL_BUILDER = "principal.builder.class";
    /** Brokers cannot log in through the relay, so they get a listener of their own. */
    private static final String RELAY_INTER_BROKER = "SHIMINTER";
    /** These tests expect several requests to fit into one assignment interval, whose default is 1 s. */
    private static final Pattern NEEDS_LONG_ASSIGNMENT_INTERVAL = Pattern.compile(
        ".*\\.(ConsumerProtocolMigrationTest#testOnlineMigrationWith(Eager|Cooperative).*"
            + "|ShareGroupHeartbeatRequestTest#test(ShareGroupHeartbeatIsAccessibleWhen.*|PartitionAssignmentWithChangingTopics))");
    /** They stop two brokers without a controlled shutdown, and assume that a broker leaves an ISR only when its session ends. */
    private static final Pattern NEEDS_SESSION_TIMEOUTS = Pattern.compile(".*#(testElectUncleanLeaders|testHWCheckpointWithFailures).*");

    private final Node node;
    private final KafkaConfig config;
    private final boolean withBroker;
    private final List<String> controllerListeners;
    private final Properties properties = new Properties();
    /** The protocols by listener name. */
    private final Map<String, String> protocols = new LinkedHashMap<>();
    /** The ports that the test connects to, by name of the listeners that the process opens. */
    private final Map<String, Integer> listeners = new LinkedHashMap<>();

    NodeConfig(Node node, boolean withBroker) {
        this.node = node;
        this.config = node.config;
        this.withBroker = withBroker;
        controllerListeners = config.controllerListenerNames();
        config.effectiveListenerSecurityProtocolMap().forEach((name, protocol) -> protocols.put(name.value(), protocol.name));
        config.originals().forEach((name, value) -> {
            if (value != null) {
                properties.put(name, text(value));
            }
        });
    }

    /** Also opens the node's relay if the test has a principal builder. */
    Properties build() throws Exception {
        replaceSharePersister();
        configureRemoteStorage();
        if (NEEDS_LONG_ASSIGNMENT_INTERVAL.matcher(node.context.name).matches()) {
            properties.putIfAbsent("group.consumer.assignment.interval.ms", "10000");
            properties.putIfAbsent("group.share.assignment.interval.ms", "10000");
        }
        if (NEEDS_SESSION_TIMEOUTS.matcher(node.context.name).matches()) {
            properties.put("dohle.fast.failover.enable", "false");
        }
        assignPorts();
        KafkaPrincipalBuilder principalBuilder = takePrincipalBuilder();
        if (!properties.getProperty(AUTHORIZER, "").matches("|.*\\.StandardAuthorizer")) {
            throw new StandIn.NeedsInternals("a Java plugin: " + AUTHORIZER);
        }
        if (principalBuilder == null) {
            listenDirectly();
        } else {
            listenBehindRelay(principalBuilder);
        }
        setVoters(principalBuilder != null);
        if (node.isBroker && !withBroker) {
            properties.put("process.roles", "controller");
            properties.put("log.dirs", config.metadataLogDir());
            properties.remove("inter.broker.listener.name");
        }
        if (!properties.containsKey("log.dir")) {
            properties.putIfAbsent("log.dirs", config.metadataLogDir());
        }
        properties.put("dohle.http.listener", "127.0.0.1:" + node.httpPort);
        properties.put("dohle.console.enable", "false");
        // The tests share their security settings between nodes and listeners that do not use them.
        properties.put("dohle.security.allow.unenforced", "true");
        properties.put("dohle.shards", System.getProperty("shim.shards"));
        return properties;
    }

    private static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> items) {
            return items.stream().map(NodeConfig::text).collect(Collectors.joining(","));
        }
        return String.valueOf(value);
    }

    private List<String> entries(String name, String fallback) {
        return List.of(properties.getProperty(name, fallback).split(",")).stream().map(String::trim).filter(entry -> !entry.isEmpty()).toList();
    }

    private static String listenerName(String entry) {
        return entry.split("://")[0].toUpperCase(Locale.ROOT);
    }

    private static String address(String listener, int port) {
        return listener + "://localhost:" + port;
    }

    private boolean opens(String listener) {
        return withBroker || controllerListeners.contains(listener);
    }

    /** Dohle always stores share state, so the topic must fit a small cluster. */
    private void replaceSharePersister() {
        if (properties.getProperty("group.share.persister.class.name", "default").matches("|.*NoOp.*")) {
            for (String name : List.of("replication.factor", "min.isr", "num.partitions")) {
                properties.putIfAbsent("share.coordinator.state.topic." + name, "1");
            }
            node.context.emulated.add("no share state persister");
        }
    }

    /** Dohle has no plugins that discard the data, and LocalTieredStorage needs a directory. */
    private void configureRemoteStorage() throws IOException {
        var remote = config.remoteLogManagerConfig();
        node.remoteDirectory = null;
        if (!remote.isRemoteStorageSystemEnabled()) {
            return;
        }
        if (remote.remoteStorageManagerClassName().endsWith(".NoOpRemoteStorageManager")) {
            properties.put("remote.log.storage.manager.class.name", LocalTieredStorage.class.getName());
            properties.remove("remote.log.metadata.manager.class.name");
            for (String name : List.of("replication.factor", "num.partitions")) {
                properties.put(remote.remoteLogMetadataManagerPrefix() + "remote.log.metadata.topic." + name, "1");
            }
            node.context.emulated.add("remote storage that discards the data");
        }
        properties.putIfAbsent(remote.remoteStorageManagerPrefix() + "dir", node.context.remoteDirectory());
        node.remoteDirectory = properties.getProperty(remote.remoteStorageManagerPrefix() + "dir");
    }

    private void assignPorts() {
        for (String entry : entries("listeners", "PLAINTEXT://localhost:0")) {
            String name = listenerName(entry);
            int port = Integer.parseInt(entry.substring(entry.lastIndexOf(':') + 1));
            if (port == 0 || port == 9092 || port == 9093) {
                port = node.shared.socketFactory() instanceof Ports.Reserved reserved ? reserved.port(name) : 0;
            }
            if (port == 0) {
                port = node.ports.computeIfAbsent(name, unused -> Ports.next());
            }
            node.ports.put(name, port);
            if (opens(name)) {
                listeners.put(name, port);
            }
        }
    }

    /** Returns the test's own principal builder if the relay is to run it, else null. */
    private KafkaPrincipalBuilder takePrincipalBuilder() throws ReflectiveOperationException {
        String name = properties.getProperty(PRINCIPAL_BUILDER, "");
        if (!name.contains("Test")) {
            return null;
        }
        properties.remove(PRINCIPAL_BUILDER);
        if (name.endsWith("ReturningAuthorized")) { // With its authorizer, it allows everything.
            properties.remove(AUTHORIZER);
            node.context.emulated.add("authorizer that allows everything");
            return null;
        }
        if (!listeners.keySet().stream().allMatch(listener -> "PLAINTEXT".equals(protocols.get(listener)))) {
            throw new StandIn.NeedsInternals("a Java plugin: " + PRINCIPAL_BUILDER);
        }
        node.context.emulated.add("principal builder");
        return (KafkaPrincipalBuilder) Class.forName(name).getConstructor().newInstance();
    }

    private void setListeners(List<String> bound, List<String> advertised) {
        properties.put("listeners", String.join(",", bound));
        properties.remove("advertised.listeners");
        if (!advertised.isEmpty()) {
            properties.put("advertised.listeners", String.join(",", advertised));
        }
    }

    private void listenDirectly() {
        setListeners(
            listeners.entrySet().stream().map(listener -> address(listener.getKey(), listener.getValue())).toList(),
            entries("advertised.listeners", "").stream().filter(entry -> opens(listenerName(entry)))
                .map(entry -> entry.replaceAll(":0$", ":" + node.ports.get(listenerName(entry)))).toList());
    }

    private void listenBehindRelay(KafkaPrincipalBuilder builder) throws Exception {
        List<String> bound = new ArrayList<>();
        List<String> advertised = new ArrayList<>();
        for (var listener : listeners.entrySet()) {
            bound.add(address(listener.getKey(), node.relay.open(builder, listener.getKey(), listener.getValue())));
            advertised.add(address(listener.getKey(), listener.getValue()));
        }
        String self = PrincipalRelay.principal(builder, withBroker ? config.interBrokerListenerName().value() : controllerListeners.get(0));
        if (withBroker) {
            String own = address(RELAY_INTER_BROKER, node.ports.computeIfAbsent(RELAY_INTER_BROKER, unused -> Ports.next()));
            bound.add(own);
            advertised.add(own);
            protocols.put(RELAY_INTER_BROKER, "");
            properties.remove("security.inter.broker.protocol");
            properties.put("inter.broker.listener.name", RELAY_INTER_BROKER);
        }
        setListeners(bound, advertised);

        boolean controllersHaveRelay = node.isController || voters().values().stream().anyMatch(voter -> PrincipalRelay.covers(voter.getPort()));
        protocols.replaceAll((name, unused) -> "SASL_PLAINTEXT");
        controllerListeners.forEach(name -> protocols.put(name, controllersHaveRelay ? "SASL_PLAINTEXT" : "PLAINTEXT"));
        properties.put("listener.security.protocol.map",
            protocols.entrySet().stream().map(entry -> entry.getKey() + ":" + entry.getValue()).collect(Collectors.joining(",")));
        for (String name : List.of("sasl.enabled.mechanisms", "sasl.mechanism.inter.broker.protocol", "sasl.mechanism.controller.protocol")) {
            properties.put(name, "OAUTHBEARER");
        }
        for (String listener : protocols.keySet()) {
            properties.put("listener.name." + listener.toLowerCase(Locale.ROOT) + ".oauthbearer.sasl.jaas.config",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"" + self + "\";");
        }
    }

    /** QuorumTestHarness learns the address of its only controller from that controller. */
    private Map<Integer, InetSocketAddress> voters() {
        var known = node.shared.controllerQuorumVotersFuture();
        if (node.isController && !known.isDone()) {
            return Map.of(node.id, InetSocketAddress.createUnresolved("localhost", node.ports.get(controllerListeners.get(0))));
        }
        return known.join();
    }

    private void setVoters(boolean bypassRelay) {
        List<String> entries = new ArrayList<>();
        voters().forEach((id, voter) -> entries.add(id + "@localhost:" + (bypassRelay ? PrincipalRelay.target(voter.getPort()) : voter.getPort())));
        if (!entries.isEmpty()) {
            properties.put("controller.quorum.voters", String.join(",", entries));
        }
    }
}
