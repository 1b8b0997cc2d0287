import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces to topic t with each properties file, with the first until it has reauthenticated. Then uses the delegation token APIs. */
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
            var token = admin.createDelegationToken().delegationToken().get();
            while (!admin.describeDelegationToken().delegationTokens().get().contains(token)) Thread.sleep(100);
            admin.renewDelegationToken(token.hmac()).expiryTimestamp().get();
            admin.expireDelegationToken(token.hmac()).expiryTimestamp().get();
            System.out.println("token owner " + token.tokenInfo().owner());
        }
    }

    static boolean reauthenticated(KafkaProducer<?, ?> producer) {
        return producer.metrics().values().stream().anyMatch(
            metric -> metric.metricName().name().equals("successful-reauthentication-total") && (double) metric.metricValue() > 0);
    }
}
