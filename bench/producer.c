/* producer.c - a librdkafka producer at a fixed rate.
 *
 *   producer BOOTSTRAP TOPIC PARTITIONS RECORDS_PER_S RECORD_BYTES [KEY=VALUE...]
 *
 * Writes one record to each partition and prints "{}". Then, for each number on standard input,
 * sends records with acks=all to the partitions in turn for that many seconds, waits for their
 * acknowledgements and prints one JSON line. Latency counts from the scheduled send time.
 * With 0 for PARTITIONS, the default partitioner chooses. */
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/lib/histogram.h"

#define NS_PER_S         1000000000
#define FLUSH_TIMEOUT_MS 60000

struct producer {
    rd_kafka_t *client;
    rd_kafka_topic_t *topic;
    int64_t partitions, rate, sent;
    uint8_t *value;
    size_t value_bytes;
    struct histogram latency;
};

static NORETURN void die(const char *what, const char *why)
{
    (void)fprintf(stderr, "producer: %s: %s\n", what, why);
    exit(1);
}

static int64_t now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

static void delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *context)
{
    struct producer *producer = context;
    int64_t due_ns = 0;
    (void)client;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("a record failed", rd_kafka_err2str(message->err));
    memcpy(&due_ns, message->payload, sizeof(due_ns));
    histogram_add(&producer->latency, now_ns() - due_ns);
}

/* The record starts with the time at which it was due. */
static void send_record(struct producer *producer, int64_t due_ns)
{
    int32_t partition = RD_KAFKA_PARTITION_UA;
    if (producer->partitions > 0) partition = (int32_t)(producer->sent++ % producer->partitions);
    memcpy(producer->value, &due_ns, sizeof(due_ns));
    while (rd_kafka_produce(producer->topic, partition, RD_KAFKA_MSG_F_COPY, producer->value,
                            producer->value_bytes, NULL, 0, NULL) != 0) {
        if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL)
            die("could not send", rd_kafka_err2str(rd_kafka_last_error()));
        (void)rd_kafka_poll(producer->client, 1);
    }
}

static void flush(struct producer *producer)
{
    if (rd_kafka_flush(producer->client, FLUSH_TIMEOUT_MS) != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("the server is too slow", "records are unacknowledged after a minute");
}

static void run_round(struct producer *producer, double seconds)
{
    int64_t count = MAX((int64_t)(seconds * (double)producer->rate), 1);
    int64_t start_ns = now_ns();
    memset(&producer->latency, 0, sizeof(producer->latency));
    for (int64_t i = 0; i < count; i++) {
        int64_t due_ns = start_ns + (int64_t)((double)i / (double)producer->rate * NS_PER_S);
        while (now_ns() < due_ns)
            (void)rd_kafka_poll(producer->client, 1);
        send_record(producer, due_ns);
    }
    flush(producer);
    printf("{\"count\": %llu, \"seconds\": %.4f, \"p50_ms\": %.3f, \"p99_ms\": %.3f}\n",
           (unsigned long long)producer->latency.total, (double)(now_ns() - start_ns) / NS_PER_S,
           (double)histogram_at(&producer->latency, 500) / 1e6,
           (double)histogram_at(&producer->latency, 990) / 1e6);
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char error[256];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof(error)) != RD_KAFKA_CONF_OK)
        die(name, error);
}

static void open_client(struct producer *producer, char **argv)
{
    char error[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", argv[1]);
    set(conf, "acks", "all");
    set(conf, "linger.ms", "5");
    set(conf, "socket.nagle.disable", "true");
    set(conf, "log_level", "3");
    for (char **word = argv + 6; *word != NULL; word++) {
        char *sign = strchr(*word, '=');
        if (sign == NULL) die(*word, "expected KEY=VALUE");
        *sign = '\0';
        set(conf, *word, sign + 1);
    }
    rd_kafka_conf_set_opaque(conf, producer);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    producer->client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof(error));
    if (producer->client == NULL) die("could not create the client", error);
    producer->topic = rd_kafka_topic_new(producer->client, argv[2], NULL);
    if (producer->topic == NULL) die(argv[2], rd_kafka_err2str(rd_kafka_last_error()));
}

static int64_t number(const char *text, int64_t least)
{
    char *end = NULL;
    int64_t value = strtoll(text, &end, 10);
    if (*end != '\0' || value < least || value > INT32_MAX) die(text, "invalid number");
    return value;
}

int main(int argc, char **argv)
{
    static struct producer producer;
    if (argc < 6)
        die("usage", "BOOTSTRAP TOPIC PARTITIONS RECORDS_PER_S RECORD_BYTES [KEY=VALUE...]");
    producer.partitions = number(argv[3], 0);
    producer.rate = number(argv[4], 1);
    producer.value_bytes = (size_t)number(argv[5], sizeof(int64_t));
    producer.value = malloc(producer.value_bytes);
    if (producer.value == NULL) die("could not allocate a record", "out of memory");
    memset(producer.value, 'x', producer.value_bytes);
    open_client(&producer, argv);
    for (int64_t i = 0; i < MAX(producer.partitions, 1); i++)
        send_record(&producer, now_ns());
    flush(&producer);
    puts("{}");
    char line[64];
    while (fflush(stdout) == 0 && fgets(line, sizeof(line), stdin) != NULL)
        run_round(&producer, strtod(line, NULL));
    rd_kafka_topic_destroy(producer.topic);
    rd_kafka_destroy(producer.client);
    free(producer.value);
    return 0;
}
