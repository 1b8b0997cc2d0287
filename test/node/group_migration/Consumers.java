import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.CloseOptions.GroupMembershipOperation;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Runs Java consumers, each in a thread. hosts.py describes the commands and the events. */
public class Consumers {
    static final FileOutputStream EVENTS = new FileOutputStream(FileDescriptor.out);
    static final Map<String, String> ASSIGNORS = Map.of("range", SlowRange.class.getName(), "cooperative-sticky", SlowSticky.class.getName(),
        "roundrobin", "org.apache.kafka.clients.consumer.RoundRobinAssignor");

    /** A leader that takes its time lets other things happen between JoinGroup and SyncGroup. */
    public static class SlowRange extends RangeAssignor {
        @Override
        public GroupAssignment assign(Cluster cluster, GroupSubscription members) {
            stall("assigning");
            return super.assign(cluster, members);
        }
    }

    public static class SlowSticky extends CooperativeStickyAssignor {
        @Override
        public GroupAssignment assign(Cluster cluster, GroupSubscription members) {
            stall("assigning");
            return super.assign(cluster, members);
        }
    }

    static void stall(String activity) {
        if (!(Thread.currentThread() instanceof Member member) || !activity.equals(member.stallsIn)) return;
        member.report("stalls", activity);
        while (activity.equals(member.stallsIn)) LockSupport.park();
    }

    static class Member extends Thread implements ConsumerRebalanceListener {
        final String name;
        final Map<String, Object> settings = new HashMap<>();
        volatile boolean stops, crashes;
        volatile String stallsIn;

        Member(String[] words) {
            name = words[1];
            for (int i = 2; i < words.length; i++) settings.put(words[i].split("=")[0], words[i].split("=")[1]);
            settings.computeIfPresent("partition.assignment.strategy",
                (_, names) -> List.of(names.toString().split(",")).stream().map(ASSIGNORS::get).toList());
        }

        void report(String event, Object detail) {
            try {
                EVENTS.write((name + " " + event + " " + detail.toString().replace('\n', ' ') + "\n").getBytes());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        void report(String event, Collection<TopicPartition> partitions) {
            if (!partitions.isEmpty()) report(event, partitions.stream().map(p -> "" + p.partition()).sorted().collect(Collectors.joining(" ")));
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            report("assigned", partitions);
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            if (!partitions.isEmpty()) stall("revoking");
            report("revoked", partitions);
        }

        @Override
        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            report("lost", partitions);
        }

        @Override
        public void run() {
            var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            try {
                consumer.subscribe(List.of(settings.get("group.id").toString()), this);
                while (!stops) consumer.poll(Duration.ofMillis(100));
            } catch (RuntimeException e) {
                report("fatal", e);
            }
            try {
                // A thread cannot be killed. To the coordinator, a consumer that disconnects without leaving has crashed.
                consumer.close(crashes ? CloseOptions.timeout(Duration.ZERO).withGroupMembershipOperation(GroupMembershipOperation.REMAIN_IN_GROUP)
                                       : CloseOptions.timeout(Duration.ofSeconds(30)));
            } catch (RuntimeException e) {
                report("warning", e);
            }
            report("closed", "");
        }
    }

    public static void main(String[] arguments) throws IOException {
        System.setOut(System.err);
        Map<String, Member> members = new HashMap<>();
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words -> {
            if (words[0].equals("start")) {
                members.computeIfAbsent(words[1], _ -> new Member(words)).start();
            } else {
                Member member = members.get(words[1]);
                member.crashes = words[0].equals("crash");
                member.stops = member.crashes || words[0].equals("stop");
                member.stallsIn = words[0].equals("stall") ? words[2] : null;
                if (member.stops) members.remove(words[1]);
                LockSupport.unpark(member);
            }
        });
        Runtime.getRuntime().halt(0);
    }
}
