import java.io.BufferedReader;
import java.io.PrintWriter;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/** Run by `dohle run`: Kafka's Java client must show an injected error for topic, group or transactional id a, and none for b. */
public class Errors {
    static final String TOPIC = "TOPIC_AUTHORIZATION_FAILED", GROUP = "GROUP_AUTHORIZATION_FAILED", CLUSTER = "CLUSTER_AUTHORIZATION_FAILED",
            TRANSACTION = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
    static final List<String> BOTH = List.of("a", "b");
    static final TopicPartition A = new TopicPartition("a", 0), B = new TopicPartition("b", 0);
    static PrintWriter commands;
    static BufferedReader replies;
    static int passed, failed;

    interface Action {
        void run() throws Exception;
    }

    static String command(String line) throws Exception {
        commands.println(line);
        String reply = replies.readLine();
        if (!reply.startsWith("{\"ok\":true")) throw new AssertionError(line + ": " + reply);
        return reply;
    }

    static Map<String, Object> config(Object... more) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", System.getenv("DOHLE_BOOTSTRAP"),
                "key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class, "key.deserializer", StringDeserializer.class,
                "value.deserializer", StringDeserializer.class, "fetch.max.wait.ms", 50));
        for (int i = 0; i < more.length; i += 2) config.put((String) more[i], more[i + 1]);
        return config;
    }

    /** The names of the errors in the chain of causes; empty: it succeeded. */
    static List<String> outcome(Action action) {
        List<String> names = new ArrayList<>();
        try {
            action.run();
        } catch (Exception e) {
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                names.add(org.apache.kafka.common.protocol.Errors.forException(cause).name() + " " + cause.getClass().getSimpleName());
            }
        }
        return names;
    }

    static boolean has(List<String> outcome, String error) {
        return outcome.stream().anyMatch(name -> name.startsWith(error + " "));
    }

    static void report(String rule, boolean right, Object seen) throws Exception {
        System.out.println((right ? "ok   " : "FAIL ") + rule + (right ? "" : ": " + seen + " " + command("rules")));
        if (right) passed++; else failed++;
        command("reset");
    }

    static void whole(String rule, String error, Action action) throws Exception {
        command("add api=" + rule + " error=" + error);
        List<String> seen = outcome(action);
        report(rule, has(seen, error), seen);
    }

    /** One call is about a and b. b must fare as it does without the rule. */
    static <T> void each(String rule, String error, Callable<T> call, Function<T, Function<String, Future<?>>> results) throws Exception {
        command("add api=" + rule + " error=" + error);
        Function<String, Future<?>> result = results.apply(call.call());
        List<String> a = outcome(() -> result.apply("a").get(120, TimeUnit.SECONDS)), b = outcome(() -> result.apply("b").get(120, TimeUnit.SECONDS));
        report(rule, has(a, error) && (b.isEmpty() || has(b, "GROUP_ID_NOT_FOUND")), List.of(a, b));
    }

    static TopicPartition partition(String name) {
        return new TopicPartition(name, 0);
    }

    static <T> Map<String, T> byName(T value) {
        return Map.of("a", value, "b", value);
    }

    static <T> Map<TopicPartition, T> byPartition(T value) {
        return Map.of(A, value, B, value);
    }

    static void until(Callable<Boolean> done) throws Exception {
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(120); !done.call(); ) {
            if (System.nanoTime() > end) throw new IllegalStateException("timed out");
        }
    }

    static void topics(Admin admin) throws Exception {
        each("CreateTopics topic=a", TOPIC, () -> admin.createTopics(List.of(new NewTopic("a", 1, (short) 1), new NewTopic("b", 1, (short) 1))),
                r -> r.values()::get);
        admin.createTopics(List.of(new NewTopic("a", 1, (short) 1))).all().get();
        each("DescribeTopicPartitions topic=a", TOPIC, () -> admin.describeTopics(BOTH), r -> r.topicNameValues()::get);
        each("CreatePartitions topic=a", TOPIC, () -> admin.createPartitions(byName(NewPartitions.increaseTo(2)), new CreatePartitionsOptions().validateOnly(true)),
                r -> r.values()::get);
        for (String api : List.of("Metadata", "ListOffsets")) {
            try (Admin fresh = Admin.create(config())) {
                each(api + " topic=a", TOPIC, () -> fresh.listOffsets(byPartition(OffsetSpec.latest())), r -> name -> r.partitionResult(partition(name)));
            }
        }
        each("DeleteRecords topic=a", TOPIC, () -> admin.deleteRecords(byPartition(RecordsToDelete.beforeOffset(0))),
                r -> name -> r.lowWatermarks().get(partition(name)));
        each("DescribeProducers topic=a", TOPIC, () -> admin.describeProducers(List.of(A, B)), r -> name -> r.partitionResult(partition(name)));
        each("AlterPartitionReassignments topic=a", TOPIC,
                () -> admin.alterPartitionReassignments(byPartition(Optional.of(new NewPartitionReassignment(List.of(1))))),
                r -> name -> r.values().get(partition(name)));
        whole("ElectLeaders topic=a", TOPIC, () -> {
            throw new Exception(admin.electLeaders(ElectionType.PREFERRED, Set.of(A, B)).partitions().get().get(A).orElseThrow());
        });
    }

    static void groups(Admin admin) throws Exception {
        each("OffsetCommit topic=a", TOPIC, () -> admin.alterConsumerGroupOffsets("b", byPartition(new OffsetAndMetadata(0))),
                r -> name -> r.partitionResult(partition(name)));
        for (String api : List.of("FindCoordinator", "OffsetFetch")) {
            each(api + " group=a", GROUP, () -> admin.listConsumerGroupOffsets(byName(new ListConsumerGroupOffsetsSpec())),
                    r -> r::partitionsToOffsetAndMetadata);
        }
        for (String api : List.of("ConsumerGroupDescribe", "DescribeGroups")) {
            each(api + " group=a", GROUP, () -> admin.describeConsumerGroups(BOTH), r -> r.describedGroups()::get);
        }
        each("ShareGroupDescribe group=a", GROUP, () -> admin.describeShareGroups(BOTH), r -> r.describedGroups()::get);
        each("StreamsGroupDescribe group=a", GROUP, () -> admin.describeStreamsGroups(BOTH), r -> r.describedGroups()::get);
        each("DescribeShareGroupOffsets group=a", GROUP, () -> admin.listShareGroupOffsets(byName(new ListShareGroupOffsetsSpec())),
                r -> r::partitionsToOffsetInfo);
        whole("AlterShareGroupOffsets group=a", GROUP, () -> admin.alterShareGroupOffsets("a", Map.of(A, 0L)).all().get());
        whole("DeleteShareGroupOffsets group=a", GROUP, () -> admin.deleteShareGroupOffsets("a", Set.of("a")).all().get());
        each("OffsetDelete topic=a", TOPIC, () -> admin.deleteConsumerGroupOffsets("b", Set.of(A, B)), r -> name -> r.partitionResult(partition(name)));
        whole("LeaveGroup group=a", GROUP, () -> admin.removeMembersFromConsumerGroup("a",
                new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("m")))).all().get());
        each("DeleteGroups group=a", GROUP, () -> admin.deleteConsumerGroups(BOTH), r -> r.deletedGroups()::get);
        whole("ListGroups", GROUP, () -> admin.listGroups().all().get());
        admin.fenceProducers(BOTH).all().get();
        for (String api : List.of("FindCoordinator", "DescribeTransactions")) {
            each(api + " transactional_id=a", TRANSACTION, () -> admin.describeTransactions(BOTH), r -> r::description);
        }
        each("InitProducerId transactional_id=a", TRANSACTION, () -> admin.fenceProducers(BOTH), r -> r.fencedProducers()::get);
        whole("ListTransactions", CLUSTER, () -> admin.listTransactions().all().get());
        whole("WriteTxnMarkers", CLUSTER, () -> admin.abortTransaction(new AbortTransactionSpec(A, 1, (short) 0, 0)).all().get());
    }

    static void cluster(Admin admin) throws Exception {
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, "a");
        AclBinding acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "a", PatternType.LITERAL),
                new AccessControlEntry("User:a", "*", AclOperation.READ, AclPermissionType.ALLOW));
        ClientQuotaAlteration quota = new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", "a")), List.of());
        Map<String, Callable<Future<?>>> calls = new java.util.LinkedHashMap<>();
        calls.put("DescribeConfigs", () -> admin.describeConfigs(List.of(topic)).all());
        calls.put("IncrementalAlterConfigs", () -> admin.incrementalAlterConfigs(Map.of(topic, List.of())).all());
        calls.put("ListConfigResources", () -> admin.listConfigResources().all());
        calls.put("CreateAcls", () -> admin.createAcls(List.of(acl)).all());
        calls.put("DescribeAcls", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        calls.put("DeleteAcls", () -> admin.deleteAcls(List.of(AclBindingFilter.ANY)).all());
        calls.put("DescribeClientQuotas", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities());
        calls.put("AlterClientQuotas", () -> admin.alterClientQuotas(List.of(quota)).all());
        calls.put("DescribeUserScramCredentials", () -> admin.describeUserScramCredentials().all());
        calls.put("AlterUserScramCredentials",
                () -> admin.alterUserScramCredentials(List.of(new UserScramCredentialDeletion("a", ScramMechanism.SCRAM_SHA_256))).all());
        calls.put("CreateDelegationToken", () -> admin.createDelegationToken().delegationToken());
        calls.put("RenewDelegationToken", () -> admin.renewDelegationToken(new byte[1]).expiryTimestamp());
        calls.put("ExpireDelegationToken", () -> admin.expireDelegationToken(new byte[1]).expiryTimestamp());
        calls.put("DescribeDelegationToken", () -> admin.describeDelegationToken().delegationTokens());
        calls.put("DescribeCluster", () -> admin.describeCluster().nodes());
        calls.put("DescribeLogDirs", () -> admin.describeLogDirs(List.of(1)).allDescriptions());
        calls.put("AlterReplicaLogDirs", () -> admin.alterReplicaLogDirs(Map.of(new TopicPartitionReplica("a", 0, 1), "/none")).all());
        calls.put("ListPartitionReassignments", () -> admin.listPartitionReassignments().reassignments());
        calls.put("DescribeQuorum", () -> admin.describeMetadataQuorum().quorumInfo());
        calls.put("UpdateFeatures", () -> admin.updateFeatures(Map.of("group.version", new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE)),
                new UpdateFeaturesOptions()).all());
        calls.put("UnregisterBroker", () -> admin.unregisterBroker(9).all());
        calls.put("AddRaftVoter", () -> admin.addRaftVoter(9, Uuid.ONE_UUID, Set.of(new RaftVoterEndpoint("C", "localhost", 1))).all());
        calls.put("RemoveRaftVoter", () -> admin.removeRaftVoter(9, Uuid.ONE_UUID).all());
        for (var call : calls.entrySet()) whole(call.getKey(), CLUSTER, () -> call.getValue().call().get());
    }

    @SuppressWarnings("removal") // The constructor of ConsumerGroupMetadata.
    static void producers() throws Exception {
        whole("Metadata", TOPIC, () -> {
            try (Producer<String, String> producer = new KafkaProducer<>(config())) {
                producer.send(new ProducerRecord<>("a", "v")).get();
            }
        });
        try (Producer<String, String> producer = new KafkaProducer<>(config("linger.ms", 60000, "enable.idempotence", false))) {
            each("Produce topic=a", TOPIC, () -> {
                var sent = Map.of("a", producer.send(new ProducerRecord<>("a", "v")), "b", producer.send(new ProducerRecord<>("b", "v")));
                producer.flush();
                return sent;
            }, sent -> sent::get);
        }
        for (String api : List.of("Produce", "TxnOffsetCommit", "EndTxn")) {
            Producer<String, String> producer = new KafkaProducer<>(config("transactional.id", api));
            whole(api + " transactional_id=" + api, TRANSACTION, () -> {
                producer.initTransactions();
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("a", "v")).get();
                producer.sendOffsetsToTransaction(Map.of(A, new OffsetAndMetadata(0)), new ConsumerGroupMetadata("t"));
                producer.commitTransaction();
            });
            producer.close(Duration.ZERO);
        }
    }

    /** The poll must throw for a, and return the record of b. */
    static void polls(String rule, Callable<ConsumerRecords<String, String>> poll) throws Exception {
        command("add api=" + rule + " error=" + TOPIC);
        Set<String> seen = new java.util.TreeSet<>();
        outcome(() -> until(() -> {
            seen.addAll(outcome(() -> poll.call().forEach(record -> seen.add(record.topic()))));
            return seen.size() >= 2;
        }));
        report(rule, seen.equals(Set.of("b", TOPIC + " TopicAuthorizationException")), seen);
    }

    static void consumers(Admin admin) throws Exception {
        Duration wait = Duration.ofMillis(100);
        try (Consumer<String, String> consumer = new KafkaConsumer<>(config("auto.offset.reset", "earliest"))) {
            consumer.assign(List.of(A, B));
            polls("Fetch topic=a", () -> consumer.poll(wait));
        }
        for (String api : List.of("JoinGroup", "SyncGroup", "Heartbeat", "ConsumerGroupHeartbeat")) {
            Map<String, Object> config = api.startsWith("Consumer") ? config("group.protocol", "consumer") : config("heartbeat.interval.ms", 100);
            config.putAll(Map.of("group.id", api, "enable.auto.commit", false));
            try (Consumer<String, String> consumer = new KafkaConsumer<>(config)) {
                consumer.subscribe(BOTH);
                // The client retries a classic heartbeat after most errors.
                whole(api + " group=" + api, api.equals("Heartbeat") ? "FENCED_INSTANCE_ID" : GROUP, () -> until(() -> consumer.poll(wait) == null));
            }
        }
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "queue"),
                List.of(new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET)))).all().get();
        try (ShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config("group.id", "queue"))) {
            consumer.subscribe(BOTH);
            polls("ShareFetch topic=a", () -> consumer.poll(wait));
            until(() -> {
                Set<String> topics = new java.util.HashSet<>();
                outcome(() -> consumer.poll(wait).forEach(record -> topics.add(record.topic())));
                return topics.contains("a");
            });
            whole("ShareAcknowledge topic=a", TOPIC, () -> {
                for (var result : consumer.commitSync().values()) if (result.isPresent()) throw result.get();
            });
            whole("ShareGroupHeartbeat group=queue", GROUP, () -> until(() -> consumer.poll(wait) == null));
        }
    }

    public static void main(String[] words) throws Exception {
        SocketChannel control = SocketChannel.open(UnixDomainSocketAddress.of(System.getenv("DOHLE_CONTROL")));
        commands = new PrintWriter(Channels.newWriter(control, StandardCharsets.UTF_8), true);
        replies = new BufferedReader(Channels.newReader(control, StandardCharsets.UTF_8));
        try (Admin admin = Admin.create(config())) {
            topics(admin);
            groups(admin);
            cluster(admin);
            producers();
            consumers(admin);
            each("DeleteTopics topic=a", TOPIC, () -> admin.deleteTopics(BOTH), r -> r.topicNameValues()::get);
        }
        System.out.println(passed + " passed, " + failed + " failed");
        System.exit(failed > 0 ? 1 : 0);
    }
}
