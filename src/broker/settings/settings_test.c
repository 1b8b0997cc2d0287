/* settings_test.c - server.properties and --set become a node's options, or are refused with a
 * place and a reason. */
#include "broker/security/authorizer.h"
#include "broker/settings/settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/tier_options.h"
#include "core/config.h"
#include "net/listener.h"
#include "sys/memory.h"

struct rig {
    struct mem mem;
    struct arena arena;
    struct say say;
    char said[8192]; /* All lines, from the level on. */
    size_t said_size;
    struct settings settings;
};

static int64_t no_time(void *context)
{
    (void)context;
    return 0;
}

static void catch_line(void *context, const char *line, size_t size)
{
    struct rig *rig = context;
    const size_t stamp = strlen("1970-01-01 00:00:00.000 ");
    assert_true(size > stamp && rig->said_size + size < sizeof(rig->said));
    memcpy(rig->said + rig->said_size, line + stamp, size - stamp);
    rig->said_size += size - stamp;
    rig->said[rig->said_size] = '\0';
}

static void rig_open(struct rig *rig)
{
    *rig = (struct rig){
        .say = {.sink = catch_line, .wall_ms = no_time}
    };
    rig->say.context = rig;
    memory_init(&rig->mem, 0);
    arena_init(&rig->arena, &rig->mem, 0);
}

static void rig_close(struct rig *rig)
{
    settings_close(&rig->settings);
    arena_free(&rig->arena);
    assert_int_equal(rig->mem.used_bytes, 0);
}

static bool load(struct rig *rig, const char *text)
{
    struct settings_source source = {.file = "s.properties", .text = view_of_string(text)};
    return settings_load(&rig->settings, &source, &rig->arena, &rig->say);
}

static void nothing_given(void **state)
{
    (void)state;
    struct rig rig;
    rig_open(&rig);
    struct settings_source source = {0};
    assert_true(settings_load(&rig.settings, &source, &rig.arena, &rig.say));
    assert_string_equal(rig.said, "");
    assert_true(rig.settings.loopback);
    assert_int_equal(rig.settings.node_id, -1);
    assert_int_equal(rig.settings.listener_count, 1);
    assert_string_equal(rig.settings.listeners[0].name, "PLAINTEXT");
    assert_int_equal(rig.settings.listeners[0].port, 9092);
    assert_string_equal(rig.settings.listeners[0].advertised_host, "");
    assert_int_equal(rig.settings.log_dir_count, 1);
    assert_int_equal(rig.settings.log_dirs[0][0], '/');
    assert_non_null(strstr(rig.settings.log_dirs[0], "/dohle-data"));
    assert_int_equal(settings_number(&rig.settings, "socket.request.max.bytes"), 104857600);
    assert_true(settings_switch(&rig.settings, "auto.create.topics.enable"));
    rig_close(&rig);
}

static void file_of_kafka(void **state)
{
    (void)state;
    struct rig rig;
    rig_open(&rig);
    assert_true(load(&rig,
                     "process.roles=broker,controller\nnode.id=7\n"
                     "controller.quorum.bootstrap.servers=localhost:9093\n"
                     "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n"
                     "inter.broker.listener.name=PLAINTEXT\n"
                     "advertised.listeners=PLAINTEXT://example.org:19092\n"
                     "controller.listener.names=CONTROLLER\n"
                     "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n"
                     "log.dirs=/var/a, /var/b\nnum.partitions=3\n"));
    assert_string_equal(rig.said, "");
    assert_int_equal(rig.settings.node_id, 7);
    assert_false(rig.settings.loopback);
    assert_int_equal(rig.settings.listener_count, 2);
    const struct node_listener *broker = &rig.settings.listeners[0];
    assert_string_equal(broker->name, "PLAINTEXT");
    assert_string_equal(broker->host, "127.0.0.1");
    assert_string_equal(broker->advertised_host, "example.org");
    assert_int_equal(broker->advertised_port, 19092);
    assert_true(broker->inter_broker);
    assert_false(broker->controller);
    assert_true(rig.settings.listeners[1].controller);
    assert_int_equal(rig.settings.listeners[1].port, 9093);
    assert_int_equal(rig.settings.log_dir_count, 2);
    assert_string_equal(rig.settings.log_dirs[1], "/var/b");
    assert_int_equal(settings_number(&rig.settings, "num.partitions"), 3);
    assert_true(view_is(settings_given(&rig.settings, VIEW("num.partitions")), "3"));
    assert_true(settings_given(&rig.settings, VIEW("num.io.threads")).null);
    rig_close(&rig);
}

static void ignored_settings_are_told(void **state)
{
    (void)state;
    struct rig rig;
    rig_open(&rig);
    assert_true(load(&rig, "num.io.threads=8\nnum.network.threads=9\nnum.partitions=2\n"
                           "metric.reporters=a.B\nlog.dirs=/a,/b\nmetadata.log.dir=/a\n"));
    assert_non_null(
        strstr(rig.said, "info config: s.properties:2: num.network.threads: accepted but ignored"));
    assert_non_null(
        strstr(rig.said, "warn config: s.properties:4: metric.reporters: accepted but ignored"));
    assert_null(strstr(rig.said, "num.io.threads"));
    rig_close(&rig);
}

static void order_of_sources(void **state)
{
    (void)state;
    struct rig rig;
    rig_open(&rig);
    const char *set[] = {"num.partitions=4", "num.partitions=5", "broker.rack=a=b"};
    struct settings_source source = {.file = "f",
                                     .text = VIEW("num.partitions=3\nlog.dirs=/a\n"),
                                     .data = "/data",
                                     .set = set,
                                     .set_count = ARRAY_SIZE(set)};
    assert_true(settings_load(&rig.settings, &source, &rig.arena, &rig.say));
    assert_int_equal(settings_number(&rig.settings, "num.partitions"), 5);
    assert_true(view_is(settings_value(&rig.settings, "broker.rack"), "a=b"));
    assert_string_equal(rig.settings.log_dirs[0], "/data");
    rig_close(&rig);
}

#define OPEN_LISTENER                                                                              \
    "warn config: listener PLAINTEXT is reachable from the network without authentication or encryption\n"

/* What is taken with a warning. */
static void warned(void **state)
{
    (void)state;
    static const struct {
        const char *text, *said;
    } cases[] = {
        {"num.partition=3",
         "warn config: s.properties:1: num.partition: unknown setting, ignored; did you mean num.partitions?\n"                                       },
        {"#\n\nzzzz.zzzz=1",                                                      "warn config: s.properties:3: zzzz.zzzz: unknown setting, ignored\n"},
        {"num.partitions=1\nnum.partitions=2",
         "warn config: s.properties:2: num.partitions: overrides the value on line 1\n"                                                               },
        {"listeners=PLAINTEXT://:9092",                                           OPEN_LISTENER                                                       },
        {"listeners=PLAINTEXT://0.0.0.0:9092",                                    OPEN_LISTENER                                                       },
        {"listener.name.plaintext.max.connections=5",                             ""                                                                  },
        {"listeners=plaintext://[::1]:9092",                                      ""                                                                  },
        {"listeners=A://127.0.0.1:1\nlistener.security.protocol.map=a:plaintext", ""                                                                  },
        {"queued.max.request.bytes=-1",                                           ""                                                                  },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct rig rig;
        rig_open(&rig);
        assert_true(load(&rig, cases[i].text));
        assert_string_equal(rig.said, cases[i].said);
        rig_close(&rig);
    }
}

/* What is refused, and a part of the reason. */
static void refused(void **state)
{
    (void)state;
    static const struct {
        const char *text, *said;
    } cases[] = {
        {"num.partitions=x",                                                                 "s.properties:1: num.partitions = \"x\": must be a 32-bit integer"},
        {"\nnum.partitions=0",                                                               "s.properties:2: num.partitions = \"0\": must be at least 1"      },
        {"auto.create.topics.enable=yes",                                                    "must be true or false"                                           },
        {"dohle.ack.durability=maybe",                                                       "must be one of: sync, replicated"                                },
        {"a=\\u12",                                                                          "s.properties:1: \\u without four"                                },
        {"node.id=1\nbroker.id=2",                                                           "broker.id = \"2\": must equal node.id (1)"                       },
        {"process.roles=broker",                                                             "a broker needs controller.quorum"                                },
        {"process.roles=controller",                                                         "must include a controller listener"                              },
        {"process.roles=controller\nlisteners=C://127.0.0.1:0\ncontroller.listener.names=C",
         "listener C needs a fixed port"                                                                                                                       },
        {"process.roles=controller\ncontroller.listener.names=C\n"
         "listeners=C://127.0.0.1:1,PLAINTEXT://127.0.0.1:2",                       "PLAINTEXT is not in controller.listener.names"                   },
        {"controller.quorum.voters=1@a:1,2@b:2",                                             "is required when the controller quorum"                          },
        {"max.connections.per.ip=0",                                                         "max.connections.per.ip.overrides"                                },
        {"queued.max.request.bytes=1000",                                                    "must not be less than socket.request.max.bytes"                  },
        {"authorizer.class.name=org.example.Own",                                            "no ACL would be enforced"                                        },
        {"log.dirs=/a,/a",                                                                   "duplicate directory /a"                                          },
        {"listeners=",                                                                       "must not be empty"                                               },
        {"listeners=PLAINTEXT:9092",                                                         "entry 1 is not NAME://HOST:PORT"                                 },
        {"listeners=PLAINTEXT://:x",                                                         "is not NAME://HOST:PORT"                                         },
        {"listeners=PLAINTEXT://a b:1",                                                      "is not NAME://HOST:PORT"                                         },
        {"listeners=://:1",                                                                  "is not NAME://HOST:PORT"                                         },
        {"listeners=PLAINTEXT://:65536",                                                     "between 0 and 65535"                                             },
        {"listeners=PLAINTEXT://:-1",                                                        "between 0 and 65535"                                             },
        {"listeners=PLAINTEXT://127.0.0.1:1,plaintext://127.0.0.1:2",
         "duplicate listener name PLAINTEXT"                                                                                                                   },
        {"listeners=FOO://:1",                                                               "FOO is not in listener.security.protocol.map"                    },
        {"listeners=A://127.0.0.1:1\nlistener.security.protocol.map=A:X",                    "protocol of A must be"                                           },
        {"listeners=A://127.0.0.1:1,B://127.0.0.1:1\n"
         "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT",                  "A and B share port 1"                                            },
        {"listeners=PLAINTEXT://127.0.0.1:1\ninter.broker.listener.name=X",
         "must name a broker listener"                                                                                                                         },
        {"listeners=PLAINTEXT://127.0.0.1:1\ncontroller.listener.names=C",
         "entry 1 is not in listeners"                                                                                                                         },
        {"listeners=PLAINTEXT://127.0.0.1:1\ncontroller.listener.names=PLAINTEXT\n"
         "inter.broker.listener.name=PLAINTEXT",                                    "PLAINTEXT is a controller listener"                              },
        {"advertised.listeners=X://a:1",                                                     "X is not in listeners"                                           },
        {"advertised.listeners=PLAINTEXT://0.0.0.0:1",                                       "nonroutable address"                                             },
        {"advertised.listeners=PLAINTEXT://[::]:1",                                          "nonroutable address"                                             },
        {"listeners=PLAINTEXT://no.such.host.invalid:1",                                     "cannot be resolved"                                              },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct rig rig;
        rig_open(&rig);
        bool taken = load(&rig, cases[i].text);
        if (taken || strstr(rig.said, cases[i].said) == NULL)
            fail_msg("%s\nwas %s and said: %s", cases[i].text, taken ? "taken" : "refused",
                     rig.said);
        rig_close(&rig);
    }
}

/* A controller alone: no listener between brokers is asked for. */
static void controller_alone(void **state)
{
    (void)state;
    struct rig rig;
    rig_open(&rig);
    assert_true(load(&rig, "process.roles=controller\nnode.id=9\ncontroller.listener.names=C\n"
                           "listeners=C://127.0.0.1:9093"));
    assert_true(rig.settings.controller_only);
    assert_int_equal(rig.settings.listener_count, 1);
    assert_true(rig.settings.listeners[0].controller);
    assert_string_equal(rig.settings.listeners[0].advertised_host, "127.0.0.1");
    rig_close(&rig);
    rig_open(&rig); /* On all addresses: brokers get the host's name. */
    assert_true(
        load(&rig, "process.roles=controller\ncontroller.listener.names=C\nlisteners=C://:9093"));
    assert_string_not_equal(rig.settings.listeners[0].advertised_host, "");
    rig_close(&rig);
}

static void command_line(void **state)
{
    (void)state;
    static const char *const bad[] = {"num.partitions", "=3", "num.partitions=x"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        struct rig rig;
        rig_open(&rig);
        struct settings_source source = {.set = &bad[i], .set_count = 1};
        assert_false(settings_load(&rig.settings, &source, &rig.arena, &rig.say));
        assert_non_null(strstr(rig.said, "--set"));
        rig_close(&rig);
    }
}

/* Load `text`; the log must contain `said`, and never the secret "hunter2". */
static void expect(bool accepted, const char *text, const char *said)
{
    struct rig rig;
    rig_open(&rig);
    if (load(&rig, text) != accepted || strstr(rig.said, said) == NULL ||
        strcasestr(rig.said, "hunter2") != NULL)
        fail_msg("%s\nlogged: %s", text, rig.said);
    rig_close(&rig);
}

#define CONTROLLER(host)                                                                           \
    "process.roles=controller\nnode.id=1\ncontroller.listener.names=C\nlisteners=C://" host        \
    ":9093\n"
#define VOTERS    "controller.quorum.voters="
#define BOOTSTRAP "controller.quorum.bootstrap.servers="

#define BROKER                                                                                     \
    "process.roles=broker\nnode.id=2\ncontroller.listener.names=C\nlisteners=PLAINTEXT://:1\n"

static void expect_quorum(enum node_quorum quorum, const char *text)
{
    struct rig rig;
    rig_open(&rig);
    if (!load(&rig, text) || rig.settings.quorum != quorum)
        fail_msg("%s\nlogged: %s", text, rig.said);
    rig_close(&rig);
}

static void quorum_membership(void **state)
{
    (void)state;
    expect_quorum(NODE_QUORUM_STANDALONE, CONTROLLER("") VOTERS "1@kafka:29093 ");
    expect_quorum(NODE_QUORUM_STANDALONE, CONTROLLER("") VOTERS "1@:9093");
    expect(false, CONTROLLER("") VOTERS "2@localhost:9093", "must contain node.id 1");
    expect(false, CONTROLLER("") VOTERS "localhost:9093", "must be ID@HOST:PORT");
    expect(false, "broker.id=3\n" VOTERS "1@localhost:9093", "must contain node.id 3");
    expect_quorum(NODE_QUORUM_STANDALONE,
                  CONTROLLER("") BOOTSTRAP "localhost:9093, 127.0.0.1:9093");
    expect_quorum(NODE_QUORUM_STANDALONE, CONTROLLER("[::1]") BOOTSTRAP "C://[::1]:9093");
    expect_quorum(NODE_QUORUM_STANDALONE,
                  CONTROLLER("") BOOTSTRAP "kafka:19093\nadvertised.listeners=C://kafka:19093");
    expect_quorum(NODE_QUORUM_JOIN, CONTROLLER("") BOOTSTRAP "localhost:9094");
    expect_quorum(NODE_QUORUM_JOIN, CONTROLLER("") BOOTSTRAP "localhost:9093,203.0.113.9:9093");
    expect_quorum(NODE_QUORUM_JOIN, CONTROLLER("127.0.0.1") BOOTSTRAP "127.0.0.2:9093");
    expect(false, BOOTSTRAP "localhost:9093", "node.id: is required");
    expect_quorum(NODE_QUORUM_STATIC, CONTROLLER("") VOTERS "1@a:1, 2@[::1]:2");
    expect_quorum(NODE_QUORUM_STATIC, BROKER VOTERS "1@a:1");
    expect_quorum(NODE_QUORUM_JOIN, BROKER BOOTSTRAP "a:1,b:2");
    expect(false, CONTROLLER("") VOTERS "1@a:1,1@b:2", "duplicate voter id 1");
    expect(false, CONTROLLER("") VOTERS "1@a:1\n" BOOTSTRAP "b:2", "names another node");
    expect(false, BROKER VOTERS "2@a:1", "must not contain node.id 2");
    expect(false, BROKER VOTERS "1@a:1\nlisteners=PLAINTEXT://:1,C://:2", "is in listeners");
    expect(false, CONTROLLER("") BOOTSTRAP "localhost", "is not HOST:PORT");
}

static void unsafe_settings(void **state)
{
    (void)state;
    expect(false, CONTROLLER("") "authorizer.class.name=a.B", "no ACL would be enforced");
    expect(false,
           "\xef\xbb\xbf"
           "authorizer.class.name=a.B\r\n",
           "s.properties:1:");
    expect(true, "authorizer.class.name=\\ \ncreate.topic.policy.class.name=", "");
    expect(false, "create.topic.policy.class.name=a.B", "policy would not be enforced");
    expect(false, "alter.config.policy.class.name=a.B", "policy would not be enforced");
    expect(false, "config.providers=file, env\nlog.dirs=${env:D}", "providers.env.class must");
    expect(false, "ssl.key.password=${env:P}", "not in config.providers");
    expect(false, "listener.security.protocol.map=PLAINTEXT:SSL", "must be set to use");
    expect(false, "security.inter.broker.protocol=SSL", "needs a listener");
    expect(false, "listeners=A://:1\nlistener.security.protocol.map=A:PLAINTEXT,A:TLS",
           "the security protocol of A");
    expect(false, "listeners=SSL://:1,C://:2\ncontroller.listener.names=C", "C is not in listener");
    expect(true, "listener.name.plaintext.ssl.client.auth=requested", "applies to no SSL");
    expect(false, "listener.name.plaintext.ssl.client.auth=required", "its listener has no TLS");
    expect(true, "listener.name.plaintext.socket.request.max.bytes=9",
           "cannot be set per listener");
    expect(true, "listener.name.PLAINTEXT.max.connections=9", "matches no listener");
    expect(true, "super.users=User:a,User:b\nauthorizer.class.name=" AUTHORIZER_CLASS,
           "matches no client");
    expect(true, "super.users=\"User:a\"\nauthorizer.class.name=" AUTHORIZER_CLASS,
           "matches no client");
    expect(true, "super.users=User:a;Group:b\nauthorizer.class.name=" AUTHORIZER_CLASS,
           "give the group its permissions");
    expect(true, "max.connections.per.ip.overrides=db:0", "host names are not resolved");
    expect(true, "log.flush.interval.messages=1", "warn config: s.properties:1:");
    expect(true, "queued.max.requests=1000", "limit is not enforced");
}

#define TIERED  "remote.log.storage.system.enable=true\n"
#define PLUGIN  TIERED "remote.log.storage.manager.class.name="
#define AIVEN   PLUGIN "io.aiven.kafka.tieredstorage.RemoteStorageManager\n"
#define BACKEND "storage.backend.class=io.aiven.kafka.tieredstorage.storage."
#define S3      "dohle.tier.url=s3://b/p\n"

static void tiered_storage_options(void **state)
{
    struct rig rig;
    rig_open(&rig);
    assert_true(load(&rig, "dohle.tier.url = s3://bucket/a/b \nrsm.config.chunk.size = 512 \n"
                           "rsm.config.upload.rate.limit.bytes.per.second=2000000\n"));
    const struct tier_options *tier = rig.settings.tier;
    assert_string_equal(tier->store.s3.bucket, "bucket");
    assert_string_equal(tier->format.prefix, "a/b/");
    assert_int_equal(tier->format.chunk_bytes, 512);
    assert_false(tier->store.s3.instance_metadata);
    assert_true(settings_switch(&rig.settings, "remote.log.storage.system.enable"));
    assert_int_equal(settings_number(&rig.settings, "remote.log.manager.copy.max.bytes.per.second"),
                     2000000);
    assert_true(load(&rig,
                     AIVEN "remote.log.storage.manager.impl.prefix=x.\nx.key.prefix=k\n"
                           "x." BACKEND "filesystem.FileSystemStorage\nx.storage.root=/r/\n"));
    assert_string_equal(rig.settings.tier->store.root, "/r");
    assert_string_equal(rig.settings.tier->format.prefix, "k");
    assert_string_equal(rig.said, "");
    assert_true(load(&rig, CONTROLLER("") VOTERS "1@:9093\n" TIERED));
    assert_null(rig.settings.tier);
    assert_true(load(&rig, CONTROLLER("") VOTERS "1@:9093\n" AIVEN));
    assert_true(settings_switch(&rig.settings, "remote.log.storage.system.enable"));
    const char *const unusable[] = {
        TIERED,
        PLUGIN "a.B",
        AIVEN "rsm.config." BACKEND "s3.S3Storage",
        CONTROLLER("") VOTERS "1@:9093\n" PLUGIN "a.B",
        CONTROLLER("") VOTERS "1@:9093\n" AIVEN "rsm.config." BACKEND "gcs.GcsStorage",
    };
    for (size_t i = 0; i < ARRAY_SIZE(unusable); i++) {
        assert_true(load(&rig, unusable[i]));
        assert_null(rig.settings.tier);
        assert_false(settings_switch(&rig.settings, "remote.log.storage.system.enable"));
        assert_non_null(strstr(rig.said, "this node refuses tiered topics"));
    }
    rig_close(&rig);
}

static void tiered_storage_mistakes(void **state)
{
    expect(true, TIERED, "also needs dohle.tier.url");
    expect(false, PLUGIN "a.B\nbroker.id=1\nnode.id=2", "a.B is not supported");
    expect(true, PLUGIN "com.example.Tiering", "com.example.Tiering is not supported");
    expect(true, AIVEN, "storage.backend.class: must be set");
    expect(true, AIVEN "rsm.config." BACKEND "gcs.GcsStorage", "GcsStorage is not supported");
    expect(false, AIVEN S3, "cannot be combined");
    expect(false, S3 "remote.log.storage.system.enable=false", "cannot be combined");
    expect(false, S3 "remote.log.metadata.manager.class.name=a.B", "a.B is not supported");
    expect(false, S3 "rsm.config.segment.format=iceberg", "only the format kafka");
    expect(false, S3 "rsm.config.chunk.size=0", "from 1 to");
    expect(false, S3 "rsm.config.encryption.enabled=true", "encryption.key.pair.id: must be set");
    expect(false, S3 "rsm.config.storage.aws.secret.access.key=hunter2", "must be set together");
    expect(false, S3 "dohle.tier.s3.endpoint=https://me:hunter2@host", "only a host");
    expect(false, "dohle.tier.url=s3://me:hunter2@bucket", "a bucket's name");
    expect(false, "dohle.tier.url=s3://b/../c", "invalid key prefix");
    expect(false, "dohle.tier.url=file://relative", "must be s3://");
    expect(false, "dohle.tier.url=file:///d/tier\nlog.dirs=/d/", "inside the log directory");
    expect(true, S3 "rsm.config.chunk.sise=hunter2", "warn config: s.properties:2:");
    expect(true, "rsm.config.chunk.size=1", "this node has no tiered storage");
    expect(true, "dohle.tier.url=file:///t\ndohle.tier.s3.region=r", "does not use S3");
}

static void secrets_are_not_logged(void **state)
{
    (void)state;
    uint32_t count;
    const struct config_def *defs = config_all(CONFIG_BROKER, &count);
    for (uint32_t i = 0; i < count; i++) {
        char text[512];
        const char *name = defs[i].name;
        if (defs[i].type != CONFIG_PASSWORD) continue;
        (void)snprintf(
            text, sizeof(text),
            "%s=hunter2\n%s=hunter2\nlistener.name.a.%s=hunter2\ndohle.security.allow.unenforced=true",
            name, name, name);
        expect(true, text, name);
    }
    expect(false, "listener.name.a.plain.sasl.jaas.config=M p=\"hunter2\";",
           "its prefix matches no listener");
    expect(true, "vendor.token=hunter2", "vendor.token: unknown setting");
    expect(true, "ssl.key.password=\nhunter2", "s.properties:2: [hidden]");
    expect(true, "hunter2==\nmy.hunter2\nhunter2.a b\n\"a.hunter2\"=;\nuser_a=\"hunter2\";", ":5:");
    expect(false, "num.partitions=3\\\nssl.key.password=hunter2", "num.partitions: must be");
    expect(false, "listeners=PLAINTEXT://:1,\\\nssl.key.password=hunter2", "entry 2");
    expect(false, "listeners=PLAINTEXT://me:hunter2@a:1", "entry 1");
}

static void values_are_normalized(void **state)
{
    (void)state;
    struct rig rig;
    rig_open(&rig);
    assert_true(
        load(&rig, "\xef\xbb\xbf"
                   "compression.type=gzip \r\nlog.cleaner.enable=False\t\r\n"
                   "num.io.threads=+08\r\nlog.cleanup.policy=compact , delete\r\n"
                   "listeners=A://127.0.0.1:1 \r\ninter.broker.listener.name=a \r\n"
                   "listener.security.protocol.map=A : PLAINTEXT\r\n"
                   "log.dirs=/a \r\nmetadata.log.dir=/a/ \r\nlog.cleaner.min.cleanable.ratio=.50d\n"
                   "log.cleaner.io.buffer.load.factor=+00.900"));
    assert_string_equal(rig.said, "");
    static const char *const values[][2] = {
        {"compression.type",                "gzip"          },
        {"log.cleaner.enable",              "false"         },
        {"log.cleaner.min.cleanable.ratio", "0.5"           },
        {"num.io.threads",                  "8"             },
        {"log.cleanup.policy",              "compact,delete"}
    };
    for (size_t i = 0; i < ARRAY_SIZE(values); i++)
        assert_string_equal((const char *)settings_value(&rig.settings, values[i][0]).data,
                            values[i][1]);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_given),
        cmocka_unit_test(file_of_kafka),
        cmocka_unit_test(ignored_settings_are_told),
        cmocka_unit_test(order_of_sources),
        cmocka_unit_test(warned),
        cmocka_unit_test(quorum_membership),
        cmocka_unit_test(unsafe_settings),
        cmocka_unit_test(tiered_storage_options),
        cmocka_unit_test(tiered_storage_mistakes),
        cmocka_unit_test(secrets_are_not_logged),
        cmocka_unit_test(values_are_normalized),
        cmocka_unit_test(refused),
        cmocka_unit_test(command_line),
        cmocka_unit_test(controller_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
