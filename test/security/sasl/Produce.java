import java.io.FileReader;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces to topic t with each properties file, with the first until it has reauthenticated. Then uses the ACL, SCRAM and delegation token APIs. */
public class Produce {
    public static void main(String[] files) throws Exception {
        var properties = new Properties();
        for (String file : files) {
            properties = new Properties();
            properties.load(new FileReader(file));
            try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
                while (file.equals(files[0]) && !reauthenticated(producer)) {
                    producer.send(new ProducerRecord<>("t", "waiting")).get();
                    Thread.sleep(200);
                }
                producer.send(new ProducerRecord<>("t", "java")).get();
            }
        }
        try (var admin = Admin.create(properties)) {
            useAcls(admin);
            useScram(admin);
            var token = admin.createDelegationToken().delegationToken().get();
            while (!admin.describeDelegationToken().delegationTokens().get().contains(token)) Thread.sleep(100);
            admin.renewDelegationToken(token.hmac()).expiryTimestamp().get();
            admin.expireDelegationToken(token.hmac()).expiryTimestamp().get();
            System.out.println("token owner " + token.tokenInfo().owner());
        }
    }

    static void useAcls(Admin admin) throws Exception {
        var acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "orders-", PatternType.PREFIXED),
            new AccessControlEntry("User:bob", "*", AclOperation.READ, AclPermissionType.ALLOW));
        var filter = new AclBindingFilter(new ResourcePatternFilter(ResourceType.TOPIC, "orders-1", PatternType.MATCH), AccessControlEntryFilter.ANY);
        admin.createAcls(List.of(acl)).all().get();
        while (!admin.describeAcls(filter).values().get().contains(acl)) Thread.sleep(100);
        expect(List.of(acl), List.copyOf(admin.deleteAcls(List.of(filter)).all().get()));
        while (!admin.describeAcls(AclBindingFilter.ANY).values().get().isEmpty()) Thread.sleep(100);
    }

    /** Leaves bob with the password "from-java" for SCRAM-SHA-512 alone. */
    static void useScram(Admin admin) throws Exception {
        var kept = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 8192);
        var deleted = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096);
        for (var change : List.of(new UserScramCredentialUpsertion("bob", deleted, "from-java"),
                new UserScramCredentialUpsertion("bob", kept, "from-java"), new UserScramCredentialDeletion("bob", deleted.mechanism())))
            admin.alterUserScramCredentials(List.of(change)).all().get();
        var expected = new UserScramCredentialsDescription("bob", List.of(kept));
        while (!expected.equals(admin.describeUserScramCredentials().all().get().get("bob"))) Thread.sleep(100);
    }

    static void expect(Object expected, Object actual) {
        if (!expected.equals(actual)) throw new AssertionError("expected " + expected + ", got " + actual);
    }

    static boolean reauthenticated(KafkaProducer<?, ?> producer) {
        return producer.metrics().values().stream().anyMatch(
            metric -> metric.metricName().name().equals("successful-reauthentication-total") && (double) metric.metricValue() > 0);
    }
}
