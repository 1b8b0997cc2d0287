import java.io.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.HdrHistogram.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Runs one command for each line of input, whose words are separated by tabs, and prints its figures as JSON.
 * Clients persist between rounds. Any client error ends the process.
 *
 *   open PROPERTIES TOPIC       selects the cluster and the topic
 *   close                       closes the clients
 *   stream SECONDS RATE         one producer, one consumer; latency is end to end; RATE 0 is unlimited
 *   share SECONDS RATE          the same with 100 share consumers
 *   produce SECONDS PRODUCERS   producers without a rate limit, and no consumer; latency is that of the acknowledgement
 *   send SECONDS RATE           one producer and no consumer; latency is that of the acknowledgement
 *   commit-sync SECONDS         a group member reads the first partition and commits after each record
 *   commit-async SECONDS        the same with commitAsync
 *   look-up SECONDS             finds the offsets of random timestamps in the first partition, one at a time
 *   transact SECONDS PRODUCERS  ten records to three partitions per transaction; latency is that of the commit
 */
public class Load {
    static final int RECORD_BYTES = 1024, PRODUCE_RECORD_BYTES = 1000, SHARE_CONSUMERS = 100, PENDING_COMMITS_MAX = 2000;
    static final Properties common = new Properties();
    static final Recorder latencies = new Recorder(3);
    static final AtomicLong unread = new AtomicLong();
    static final List<Producer<byte[], byte[]>> transactional = new ArrayList<>(), unlimited = new ArrayList<>();
    static final List<Thread> consumers = new ArrayList<>();
    static final byte[] noise = new byte[64 * RECORD_BYTES];
    static Producer<byte[], byte[]> plain;
    static KafkaConsumer<byte[], byte[]> member;
    static long firstMs, lastMs;
    static String topic;
    static volatile boolean closing;

    /** Random bytes, because a virtual disk may skip zeros. */
    static byte[] value(long number, int size) {
        int from = (int) (number * 1031 % (noise.length - size));
        return Arrays.copyOfRange(noise, from, from + size);
    }

    static Properties config(Map<String, Object> own) {
        Properties all = new Properties();
        all.putAll(Map.of("key.serializer", ByteArraySerializer.class, "value.serializer", ByteArraySerializer.class,
            "key.deserializer", ByteArrayDeserializer.class, "value.deserializer", ByteArrayDeserializer.class));
        all.putAll(common);
        all.putAll(own);
        return all;
    }

    static void exitOn(Throwable error) {
        if (error == null) return;
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static Thread start(Runnable work) {
        Thread thread = new Thread(work);
        thread.start();
        return thread;
    }

    static void received(ConsumerRecords<byte[], byte[]> records) {
        long now = System.nanoTime();
        for (var record : records) latencies.recordValue(now - ByteBuffer.wrap(record.value()).getLong());
        unread.addAndGet(-records.count());
    }

    /** Returns when the consumer is positioned at the end of the topic. */
    static Thread startConsumer() {
        var consumer = new KafkaConsumer<byte[], byte[]>(config(Map.of()));
        consumer.assign(consumer.partitionsFor(topic).stream().map(info -> new TopicPartition(topic, info.partition())).toList());
        consumer.assignment().forEach(consumer::position);
        return start(() -> {
            while (!closing) received(consumer.poll(Duration.ofSeconds(1)));
            consumer.close();
        });
    }

    static void consumeShared() {
        var consumer = new KafkaShareConsumer<byte[], byte[]>(config(Map.of("group.id", topic)));
        consumer.subscribe(List.of(topic));
        while (!closing) received(consumer.poll(Duration.ofSeconds(1)));
        consumer.close();
    }

    /** Latency counts from the scheduled send time. Returns when every record has been consumed. */
    static void stream(long durationNs, int rate, boolean shared) {
        if (plain == null) {
            plain = new KafkaProducer<>(config(Map.of()));
            for (int i = 0; i < (shared ? SHARE_CONSUMERS : 1); i++) consumers.add(shared ? start(Load::consumeShared) : startConsumer());
        }
        long start = System.nanoTime();
        for (long n = 0; System.nanoTime() - start < durationNs; n++) {
            long due = rate == 0 ? System.nanoTime() : start + n * 1_000_000_000 / rate;
            while (System.nanoTime() < due || unread.get() > 20_000) LockSupport.parkNanos(1_000_000);
            unread.incrementAndGet();
            plain.send(new ProducerRecord<>(topic, ByteBuffer.wrap(value(n, RECORD_BYTES)).putLong(due).array()), (result, error) -> exitOn(error));
        }
        plain.flush();
        while (unread.get() > 0) LockSupport.parkNanos(1_000_000);
    }

    /** Returns when every record has been acknowledged. */
    static void produce(long durationNs, int producers) throws InterruptedException {
        while (unlimited.size() < producers) unlimited.add(new KafkaProducer<>(config(Map.of())));
        byte[] value = value(0, PRODUCE_RECORD_BYTES);
        long end = System.nanoTime() + durationNs;
        List<Thread> threads = new ArrayList<>();
        for (var producer : unlimited.subList(0, producers)) {
            threads.add(start(() -> {
                for (long now; (now = System.nanoTime()) < end; ) {
                    long sent = now;
                    producer.send(new ProducerRecord<>(topic, value), (result, error) -> {
                        exitOn(error);
                        latencies.recordValue(System.nanoTime() - sent);
                    });
                }
                producer.flush();
            }));
        }
        for (Thread thread : threads) thread.join();
    }

    /** Latency counts from the call of send(), because the thread wakes later than it is due. */
    static void send(long durationNs, int rate) {
        if (plain == null) plain = new KafkaProducer<>(config(Map.of()));
        long start = System.nanoTime();
        for (long n = 0, due; (due = n * 1_000_000_000 / rate) < durationNs; n++) {
            LockSupport.parkNanos(start + due - System.nanoTime());
            long sent = System.nanoTime();
            plain.send(new ProducerRecord<>(topic, value(n, PRODUCE_RECORD_BYTES)), (result, error) -> {
                exitOn(error);
                latencies.recordValue(System.nanoTime() - sent);
            });
        }
        plain.flush();
    }

    /** Returns when every commit has been acknowledged. The client would queue any number of asynchronous ones. */
    static void commit(long durationNs, boolean async) {
        var partition = new TopicPartition(topic, 0);
        if (member == null) {
            member = new KafkaConsumer<>(config(Map.of("group.id", topic, "enable.auto.commit", false, "auto.offset.reset", "earliest")));
            member.subscribe(List.of(topic));
            while (member.assignment().isEmpty()) member.poll(Duration.ofMillis(10));
        }
        var pending = new AtomicLong();
        boolean hasRecords = false; // After a seek, the first ones may wait behind a Fetch at the end of the log.
        for (long end = System.nanoTime() + durationNs; !hasRecords || System.nanoTime() < end; ) {
            if (member.currentLag(partition).orElse(1) == 0) member.seek(partition, 0);
            for (var record : member.poll(Duration.ofMillis(10))) {
                hasRecords = true;
                var offsets = Map.of(partition, new OffsetAndMetadata(record.offset() + 1));
                long sent = System.nanoTime();
                OffsetCommitCallback done = (committed, error) -> {
                    exitOn(error);
                    latencies.recordValue(System.nanoTime() - sent);
                    pending.decrementAndGet();
                };
                if (pending.incrementAndGet() < PENDING_COMMITS_MAX && async) {
                    member.commitAsync(offsets, done);
                } else {
                    member.commitSync(offsets);
                    done.onComplete(offsets, null);
                }
            }
        }
        member.commitSync();
    }

    static void lookUp(long durationNs) {
        var partition = new TopicPartition(topic, 0);
        if (member == null) {
            member = new KafkaConsumer<>(config(Map.of()));
            member.assign(List.of(partition));
            firstMs = member.offsetsForTimes(Map.of(partition, 0L)).get(partition).timestamp();
            member.seek(partition, member.endOffsets(List.of(partition)).get(partition) - 1);
            lastMs = member.poll(Duration.ofSeconds(30)).iterator().next().timestamp();
            member.unsubscribe();
            member.endOffsets(List.of(partition)); // It waits behind the last Fetch.
        }
        for (long now, end = System.nanoTime() + durationNs; (now = System.nanoTime()) < end; ) {
            long wantedMs = ThreadLocalRandom.current().nextLong(firstMs, lastMs + 1);
            if (member.offsetsForTimes(Map.of(partition, wantedMs)).get(partition).timestamp() < wantedMs) throw new AssertionError("an early record");
            latencies.recordValue(System.nanoTime() - now);
        }
    }

    static void transact(long durationNs, int producers) throws InterruptedException {
        while (transactional.size() < producers) {
            var producer = new KafkaProducer<byte[], byte[]>(config(Map.of("transactional.id", "load-" + transactional.size())));
            producer.initTransactions();
            transactional.add(producer);
        }
        long end = System.nanoTime() + durationNs;
        List<Thread> threads = new ArrayList<>();
        for (var producer : transactional.subList(0, producers)) {
            threads.add(start(() -> {
                while (System.nanoTime() < end) {
                    producer.beginTransaction();
                    for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>(topic, i % 3, null, value(i, 100)));
                    long start = System.nanoTime();
                    // With more threads than cores, the client may otherwise send EndTxn before the records.
                    if (producers > 1) producer.flush();
                    producer.commitTransaction();
                    latencies.recordValue(System.nanoTime() - start);
                }
            }));
        }
        for (Thread thread : threads) thread.join();
    }

    static void close() throws InterruptedException {
        closing = true;
        for (Thread thread : consumers) thread.join();
        if (plain != null) plain.close();
        if (member != null) member.close();
        transactional.forEach(Producer::close);
        unlimited.forEach(Producer::close);
        consumers.clear();
        unlimited.clear();
        transactional.clear();
        common.clear();
        unread.set(0);
        plain = null;
        member = null;
        closing = false;
    }

    static long nanoseconds(String seconds) {
        return (long) (Double.parseDouble(seconds) * 1e9);
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> exitOn(error));
        new Random(1).nextBytes(noise);
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split("\t");
            long start = System.nanoTime();
            switch (words[0]) {
                case "open" -> {
                    common.load(new FileReader(words[1]));
                    topic = words[2];
                }
                case "close" -> close();
                case "produce" -> produce(nanoseconds(words[1]), Integer.parseInt(words[2]));
                case "send" -> send(nanoseconds(words[1]), Integer.parseInt(words[2]));
                case "commit-sync", "commit-async" -> commit(nanoseconds(words[1]), words[0].equals("commit-async"));
                case "look-up" -> lookUp(nanoseconds(words[1]));
                case "transact" -> transact(nanoseconds(words[1]), Integer.parseInt(words[2]));
                default -> stream(nanoseconds(words[1]), Integer.parseInt(words[2]), words[0].equals("share"));
            }
            Histogram round = latencies.getIntervalHistogram();
            System.out.printf(Locale.ROOT, "{\"seconds\": %f, \"count\": %d, \"mean_ms\": %f, \"p50_ms\": %f, \"p99_ms\": %f, \"max_ms\": %f}%n",
                (System.nanoTime() - start) / 1e9, round.getTotalCount(), round.getMean() / 1e6,
                round.getValueAtPercentile(50) / 1e6, round.getValueAtPercentile(99) / 1e6, round.getMaxValue() / 1e6);
        }
        System.exit(0);
    }
}
