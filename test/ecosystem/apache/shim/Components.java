package shim;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static shim.StandIn.UNKNOWN;

import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Properties;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.AclDeleteResult.AclBindingDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.log.remote.storage.RemoteLogManager;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;
import scala.Option;

/** Stand-ins for the parts of a server that tests read. They respond from the node's metadata log, metrics and APIs. */
record Components(Node node) {
    /** The result of the server's accessor with this name and return type. */
    Object get(String accessor, Class<?> type) {
        return switch (accessor) {
            case "socketServer" -> StandIn.of(type, "boundPort", call -> node.boundPort(call.argument(0, ListenerName.class).value()));
            case "metadataCache" -> metadataCache();
            case "authorizerPlugin" -> authorizerPlugin();
            case "remoteLogManagerOpt" -> Option.apply(node.remoteDirectory == null ? null
                : StandIn.of(RemoteLogManager.class, "storageManager", call -> storageManager()));
            case "loader" -> !node.running() ? null
                : StandIn.of(type, "lastAppliedOffset", call -> node.running() ? node.image().offset() : Long.MAX_VALUE);
            case "raftManager" -> StandIn.of(type, this::raftManager);
            case "controller" -> StandIn.of(type, this::controller);
            case "registrationsPublisher" -> StandIn.of(type, "controllers", call -> node.image().cluster().controllers());
            case "lifecycleManager" -> StandIn.of(type, "brokerEpoch", call -> node.image().cluster().brokerEpoch(node.id));
            case "dataPlaneRequestProcessor" -> StandIn.of(type, this::requestProcessor);
            case "groupCoordinator" -> StandIn.of(type, this::groupCoordinator);
            case "tokenCache" -> StandIn.of(type, this::tokenCache);
            case "credentialProvider" -> credentialProvider();
            case "logManager" -> new Logs(node).logManager();
            case "replicaManager" -> StandIn.of(type, new Logs(node)::replicaManager);
            default -> throw new StandIn.NeedsInternals(accessor);
        };
    }

    KRaftMetadataCache metadataCache() {
        return StandIn.of(KRaftMetadataCache.class, call -> {
            KRaftMetadataCache cache = new KRaftMetadataCache(node.id, () -> KRaftVersion.KRAFT_VERSION_0);
            cache.setImage(node.image());
            return call.forwardTo(cache);
        });
    }

    private RemoteStorageManager storageManager() throws ReflectiveOperationException {
        node.context.emulated.add("events of LocalTieredStorage");
        if (node.remoteStorage == null) {
            node.remoteStorage = new RemoteStorage(node, node.remoteDirectory);
        }
        return node.remoteStorage.plugin;
    }

    private int quorumLeader() {
        return (int) node.metric("dohle_quorum_leader_id");
    }

    private int quorumEpoch() {
        return (int) node.metric("dohle_quorum_epoch");
    }

    private Object raftManager(StandIn.Call call) {
        return switch (call.name()) {
            case "raftLog" -> StandIn.of(call.method().getReturnType(), "endOffset",
                unused -> new LogOffsetMetadata(node.metric("dohle_quorum_log_end_offset")));
            case "client" -> StandIn.of(KafkaRaftClient.class, this::raftClient);
            default -> UNKNOWN;
        };
    }

    private Object raftClient(StandIn.Call call) {
        return switch (call.name()) {
            case "leaderAndEpoch" -> {
                int leader = quorumLeader();
                yield new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), quorumEpoch());
            }
            case "highWatermark" -> {
                long offset = node.metric("dohle_quorum_high_watermark");
                yield offset < 0 ? OptionalLong.empty() : OptionalLong.of(offset);
            }
            default -> UNKNOWN;
        };
    }

    private Object controller(StandIn.Call call) throws InterruptedException {
        return switch (call.name()) {
            case "isActive" -> quorumLeader() == node.id;
            case "curClaimEpoch" -> quorumLeader() == node.id ? quorumEpoch() : -1;
            case "waitForReadyBrokers" -> {
                while (node.image().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count() < call.argument(0, Integer.class)) {
                    Thread.sleep(50);
                }
                yield completedFuture(null);
            }
            case "findAllTopicIds" -> completedFuture(new HashMap<>(node.image().topics().topicNameToIdView()));
            case "findTopicIds" -> completedFuture(elements(call, String.class)
                .collect(Collectors.toMap(name -> name, name -> new ResultOrError<>(node.image().topics().getTopic(name).id()))));
            default -> UNKNOWN;
        };
    }

    /** The elements of the collection that follows a request context in the arguments. */
    private static <T> Stream<T> elements(StandIn.Call call, Class<T> type) {
        return ((Collection<?>) call.arguments()[1]).stream().map(type::cast);
    }

    private Object requestProcessor(StandIn.Call call) {
        return switch (call.name()) {
            case "authorizerPlugin" -> authorizerPlugin();
            case "brokerId" -> node.id;
            case "metadataCache" -> metadataCache();
            case "isConsumerGroupProtocolEnabled" -> node.config.getList("group.coordinator.rebalance.protocols").contains("consumer")
                && node.image().features().finalizedVersions().getOrDefault("group.version", (short) 0) > 0;
            default -> UNKNOWN;
        };
    }

    /** Tests use these to create __consumer_offsets and to find a group in it. */
    private Object groupCoordinator(StandIn.Call call) {
        return switch (call.name()) {
            case "groupMetadataTopicConfigs" -> {
                Properties configs = new Properties();
                configs.putAll(Map.of("cleanup.policy", "compact", "compression.type", "producer",
                    "segment.bytes", String.valueOf(node.config.getInt("offsets.topic.segment.bytes"))));
                yield configs;
            }
            case "partitionFor" -> Utils.abs(call.argument(0, String.class).hashCode()) % node.config.getInt("offsets.topic.num.partitions");
            default -> UNKNOWN;
        };
    }

    private Object tokenCache(StandIn.Call call) throws ReflectiveOperationException {
        if (!call.name().matches("tokens?")) {
            return UNKNOWN;
        }
        DelegationTokenCache cache = new DelegationTokenCache(ScramMechanism.mechanismNames());
        node.image().delegationTokens().tokens().forEach((id, token) -> cache.addToken(id, token.tokenInformation()));
        return call.forwardTo(cache);
    }

    /** Tests keep the provider's cache and poll it, so it follows the metadata for a while. */
    private CredentialProvider credentialProvider() {
        CredentialProvider provider = new CredentialProvider(ScramMechanism.mechanismNames(), null);
        ScramMechanism.mechanismNames().forEach(name -> provider.credentialCache.createCache(name, ScramCredential.class));
        Runnable update = () -> node.image().scram().mechanisms().forEach((mechanism, users) ->
            users.forEach((user, credential) -> provider.updateCredential(mechanism, user, credential.toCredential())));
        update.run();
        Node.inBackground(() -> {
            for (int i = 0; i < 100 && node.running(); i++) {
                Thread.sleep(200);
                update.run();
            }
            return null;
        });
        return provider;
    }

    private Object authorizerPlugin() {
        if (String.valueOf(node.config.originals().getOrDefault("authorizer.class.name", "")).isEmpty()) {
            return Option.empty();
        }
        return Option.apply(Plugin.wrapInstance(StandIn.of(Authorizer.class, this::authorizer), null, "authorizer.class.name"));
    }

    private Object authorizer(StandIn.Call call) throws IOException {
        return switch (call.name()) {
            case "acls" -> node.image().acls().acls().values().stream().map(acl -> acl.toBinding())
                .filter(call.argument(0, AclBindingFilter.class)::matches).toList();
            case "createAcls" -> createAcls(elements(call, AclBinding.class));
            case "deleteAcls" -> deleteAcls(elements(call, AclBindingFilter.class));
            default -> UNKNOWN;
        };
    }

    private List<?> createAcls(Stream<AclBinding> acls) throws IOException {
        var data = new CreateAclsRequestData().setCreations(acls.map(CreateAclsRequest::aclCreation).toList());
        var response = (CreateAclsResponse) node.request(node.isController, new CreateAclsRequest.Builder(data).build((short) 3));
        return response.results().stream().map(result -> completedFuture(result.errorCode() == 0 ? AclCreateResult.SUCCESS
            : new AclCreateResult(Errors.forCode(result.errorCode()).exception(result.errorMessage())))).toList();
    }

    private List<?> deleteAcls(Stream<AclBindingFilter> filters) throws IOException {
        var data = new DeleteAclsRequestData().setFilters(filters.map(DeleteAclsRequest::deleteAclsFilter).toList());
        var response = (DeleteAclsResponse) node.request(node.isController, new DeleteAclsRequest.Builder(data).build((short) 3));
        return response.filterResults().stream().map(result -> completedFuture(result.errorCode() == 0
            ? new AclDeleteResult(result.matchingAcls().stream().map(DeleteAclsResponse::aclBinding).map(AclBindingDeleteResult::new).toList())
            : new AclDeleteResult(Errors.forCode(result.errorCode()).exception(result.errorMessage())))).toList();
    }
}
