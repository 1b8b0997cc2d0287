package shim;

import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Stream;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.test.TestUtils;
import scala.Option;

/**
 * The method bodies that {@link Patcher} gives BrokerServer, ControllerServer and SharedServer.
 * Every test harness of Kafka starts its servers through these classes.
 */
public final class Servers {
    private static final Map<Object, Binding> BINDINGS = Collections.synchronizedMap(new IdentityHashMap<>());

    /** A test may create several server objects for one node, with different configs. */
    private static final class Binding {
        final Node node;
        final SharedServer shared;
        final KafkaConfig config;
        List<Properties> dynamicConfigs = List.of(new Properties(), new Properties());

        Binding(Node node, SharedServer shared, KafkaConfig config) {
            this.node = node;
            this.shared = shared;
            this.config = config;
        }
    }

    private Servers() {
    }

    /** Called at the end of a server's constructor. */
    public static void created(Object server, SharedServer shared, KafkaConfig config) throws IOException {
        List<Node> nodes = TestContext.current().nodes;
        Node node = nodes.stream()
            .filter(known -> known.id == config.nodeId() && known.config.metadataLogDir().equals(config.metadataLogDir()))
            .findFirst().orElse(null);
        if (node == null) {
            node = new Node(shared, config);
            nodes.add(node);
        }
        Binding binding = new Binding(node, shared, config);
        BINDINGS.put(server, binding);
        BINDINGS.put(shared, binding);
    }

    static void forget(Node node) {
        synchronized (BINDINGS) {
            BINDINGS.values().removeIf(binding -> binding.node == node);
        }
    }

    /** Called before KafkaClusterTestKit closes. */
    public static void closing(Map<?, ?> brokers, Map<?, ?> controllers) {
        Stream.concat(brokers.values().stream(), controllers.values().stream()).map(BINDINGS::get)
            .filter(binding -> binding != null).forEach(binding -> binding.node.kill());
    }

    /** Called before config(): applies the dynamic configs in the node's metadata, because tests wait for them there. */
    public static void refreshConfig(Object server) {
        Binding binding = BINDINGS.get(server);
        if (binding == null || !binding.node.running()) {
            return;
        }
        var configs = binding.node.image().configs();
        Properties defaults = configs.configProperties(new ConfigResource(ConfigResource.Type.BROKER, ""));
        Properties own = configs.configProperties(new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(binding.node.id)));
        synchronized (binding) {
            if (binding.dynamicConfigs.equals(List.of(defaults, own))) {
                return;
            }
            binding.dynamicConfigs = List.of(defaults, own);
            // Every cluster with eligible leader replicas has this one default.
            if (!own.isEmpty() || !defaults.keySet().stream().allMatch("min.insync.replicas"::equals)) {
                binding.node.context.emulated.add("dynamic broker configs in KafkaConfig");
            }
            var dynamic = binding.config.dynamicConfig();
            dynamic.initialize(Option.empty());
            dynamic.updateDefaultConfig(defaults, false);
            dynamic.updateBrokerConfig(binding.node.id, own, false);
        }
    }

    /** Waits until the broker's registration has as many cordoned log directories as `logDirs` selects. */
    public static void awaitCordons(ClusterInstance cluster, int brokerId, List<String> logDirs) throws InterruptedException {
        TestUtils.waitForCondition(() -> {
            var cache = (KRaftMetadataCache) cluster.brokers().get(brokerId).metadataCache();
            var registration = cache.currentImage().cluster().broker(brokerId);
            var cordoned = registration.cordonedDirectories();
            return (cordoned == null ? 0 : cordoned.size()) == (logDirs.contains("*") ? registration.directories() : logDirs).size();
        }, TestContext.WAIT_MS, "The controller has not registered the cordoned log directories " + logDirs);
    }

    /** The body of every replaced method; `type` is its return type. */
    public static Object call(Object server, String method, Class<?> type, Object[] arguments) throws Exception {
        Binding binding = BINDINGS.get(server);
        if (binding == null) {
            return null; // The constructor is still running, or the test is over.
        }
        Node node = binding.node;
        boolean broker = server instanceof BrokerServer;
        switch (method) {
            case "startup" -> start(server, binding);
            case "shutdown" -> {
                if (broker) {
                    node.stopBroker(((Duration) arguments[0]).toMillis());
                } else {
                    node.stopController();
                }
            }
            case "awaitShutdown" -> {
                while (broker ? node.brokerRunning() : node.running()) {
                    Thread.sleep(20);
                }
            }
            case "isShutdown" -> {
                return !node.brokerRunning();
            }
            case "brokerState" -> {
                return node.brokerRunning() ? BrokerState.RUNNING : node.brokerStopped() ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
            }
            default -> {
                return new Components(node).get(method, type);
            }
        }
        return null;
    }

    private static void start(Object server, Binding binding) throws Exception {
        Node node = binding.node;
        if (server instanceof BrokerServer || !node.running()) {
            node.shared = binding.shared;
            node.config = binding.config;
        }
        if (server instanceof ControllerServer controller) {
            node.startController();
            controller.socketServerFirstBoundPortFuture().complete(node.boundPort(node.config.controllerListenerNames().get(0)));
        } else {
            node.startBroker();
        }
    }
}
