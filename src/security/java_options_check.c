/* java_options_check.c - finds the JVM options that affect TLS or SASL in Kafka but not in Dohle.
 *
 * An unknown property in a security namespace counts as unsupported. */
#include "security/java_options.h"
#include "sys/file.h"
#include "sys/properties.h"
#include "text/view_text.h"

#define SECURITY_FILE           "java.security.properties"
#define SECURITY_FILE_MAX_BYTES (1024u * 1024u)

enum support { IRRELEVANT, APPLIED, UNSUPPORTED };

struct rule {
    const char *prefix;
    enum support support;
    const char *advice;
};

#define ADVICE       "restart Kafka without it, to confirm that no client depends on it"
#define PROXY_ADVICE "set https_proxy and no_proxy instead"

/* The first matching prefix applies. */
static const struct rule rules[] = {
    {"java.security.auth.login.config",             APPLIED,     NULL                                            },
    {"java.security.krb5.conf",                     APPLIED,     NULL                                            },
    {SECURITY_FILE,                                 APPLIED,     NULL                                            }, /* Checked line by line. */
    {"javax.net.ssl.trustStoreProvider",            UNSUPPORTED, ADVICE                                          },
    {"javax.net.ssl.trustStore",                    APPLIED,     NULL                                            },
    {JAVA_CHECK_REVOCATION,                         APPLIED,     NULL                                            },
    {"org.apache.kafka.sasl.oauthbearer.allowed.",  APPLIED,     NULL                                            },
    {"org.apache.kafka.automatic.config.providers", APPLIED,     NULL                                            },
    {"org.apache.kafka.allowed.login.modules",      APPLIED,     NULL                                            },
    {"org.apache.kafka.disallowed.login.modules",   APPLIED,     NULL                                            },

    /* Where Java finds revocation lists, which matters only with JAVA_CHECK_REVOCATION. */
    {"com.sun.security.enableCRLDP",                IRRELEVANT,  NULL                                            },
    {"com.sun.security.crl.",                       IRRELEVANT,  NULL                                            },
    {"com.sun.security.ocsp.",                      IRRELEVANT,  NULL                                            },
    {"ocsp.",                                       IRRELEVANT,  NULL                                            },
    {"javax.net.ssl.keyStore",                      IRRELEVANT,  NULL                                            }, /* Kafka never uses the JVM's key. */
    {"javax.net.ssl.sessionCacheSize",              IRRELEVANT,  NULL                                            },
    {"javax.security.auth.useSubjectCredsOnly",     IRRELEVANT,  NULL                                            },
    {"java.security.debug",                         IRRELEVANT,  NULL                                            },
    {"java.security.egd",                           IRRELEVANT,  NULL                                            },
    {"java.security.manager",                       IRRELEVANT,  NULL                                            },
    {"jdk.tls.acknowledgeCloseNotify",              IRRELEVANT,  NULL                                            },
    {"jdk.tls.ephemeralDHKeySize",                  IRRELEVANT,  NULL                                            },
    {"jdk.tls.rejectClientInitiatedRenegotiation",  IRRELEVANT,  NULL                                            },
    {"jdk.tls.client.enableSessionTicketExtension", IRRELEVANT,  NULL                                            },
    {"jdk.tls.server.enableSessionTicketExtension", IRRELEVANT,  NULL                                            },
    {"sun.security.jgss.debug",                     IRRELEVANT,  NULL                                            },
    {"sun.security.jgss.lib",                       IRRELEVANT,  NULL                                            },
    {"sun.security.jgss.native",                    IRRELEVANT,  NULL                                            },
    {"sun.security.krb5.debug",                     IRRELEVANT,  NULL                                            },
    {"sun.security.krb5.rcache",                    IRRELEVANT,  NULL                                            },

    {"java.security.krb5.",                         UNSUPPORTED, "set default_realm and kdc in krb5.conf instead"},
    {"jdk.tls.server.cipherSuites",                 UNSUPPORTED, "set ssl.cipher.suites instead"                 },
    {"jdk.tls.client.cipherSuites",                 UNSUPPORTED, "set ssl.cipher.suites instead"                 },
    {"jdk.tls.server.protocols",                    UNSUPPORTED, "set ssl.enabled.protocols instead"             },
    {"jdk.tls.client.protocols",                    UNSUPPORTED, "set ssl.enabled.protocols instead"             },
    {"jdk.net.hosts.file",                          UNSUPPORTED, "use /etc/hosts instead"                        },
    {"http.proxy",                                  UNSUPPORTED, "set http_proxy and no_proxy instead"           },
    {"https.proxy",                                 UNSUPPORTED, PROXY_ADVICE                                    },
    {"socksProxy",                                  UNSUPPORTED, PROXY_ADVICE                                    },
    {"java.net.useSystemProxies",                   UNSUPPORTED, PROXY_ADVICE                                    },
    {"com.sun.net.ssl.",                            UNSUPPORTED, ADVICE                                          },
    {"com.sun.security.",                           UNSUPPORTED, ADVICE                                          },
    {"com.redhat.fips",                             UNSUPPORTED, ADVICE                                          },
    {"https.",                                      UNSUPPORTED, ADVICE                                          },
    {"java.security.",                              UNSUPPORTED, ADVICE                                          },
    {"javax.net.ssl.",                              UNSUPPORTED, ADVICE                                          },
    {"javax.security.",                             UNSUPPORTED, ADVICE                                          },
    {"jdk.certpath.",                               UNSUPPORTED, ADVICE                                          },
    {"jdk.security.",                               UNSUPPORTED, ADVICE                                          },
    {"jdk.tls.",                                    UNSUPPORTED, ADVICE                                          },
    {"jsse.",                                       UNSUPPORTED, ADVICE                                          },
    {"org.apache.kafka.",                           UNSUPPORTED, ADVICE                                          },
    {"org.jose4j.",                                 UNSUPPORTED, ADVICE                                          },
    {"sun.security.",                               UNSUPPORTED, ADVICE                                          },
    {"",                                            IRRELEVANT,  NULL                                            },
};

static bool starts_with(struct view text, const char *prefix)
{
    return view_skip(&text, prefix);
}

static const struct rule *rule_of(struct view name)
{
    const struct rule *rule = rules;
    while (rule->prefix[0] != '\0' && !starts_with(name, rule->prefix))
        rule++;
    return rule;
}

/* This file overrides the JDK's java.security, which holds the disabled algorithms. */
static void check_security_file(struct arena *arena,
                                const struct say *say_to,
                                enum say_level level,
                                struct view path)
{
    struct properties file = {0};
    struct view text;
    uint32_t line = 0;
    char shown[256], name[128];
    (void)view_skip(&path, "=");
    (void)view_skip(&path, "file:");
    (void)say_bytes(path, shown, sizeof(shown));
    int error = file_read_text(view_string(path), SECURITY_FILE_MAX_BYTES, arena, &text);
    if (error != 0 || properties_parse(&file, text, arena, &line) != PROPERTIES_OK) {
        say(say_to, level, SAY_IN_CONFIG, SECURITY_FILE ": cannot read %s: %s", shown,
            error != 0 ? file_error(error) : "invalid properties syntax");
        return;
    }
    for (const struct property *at = file.items; at != file.items + file.count; at++) {
        if (starts_with(at->name, "networkaddress.") || starts_with(at->name, "securerandom.") ||
            starts_with(at->name, "ocsp.") || view_is(at->name, "crypto.policy"))
            continue;
        say(say_to, level, SAY_IN_CONFIG,
            "%s:%u: the Java security property %s is not supported; " ADVICE, shown, at->line,
            say_bytes(at->name, name, sizeof(name)));
    }
}

void java_options_check(struct arena *arena, const struct say *say_to, enum say_level level)
{
    const struct java_option *all = java_options_from_environment(arena);
    for (const struct java_option *option = all; option != NULL; option = option->next) {
        struct view name, value = option->text;
        char shown[256];
        if (starts_with(value, "@") || starts_with(value, "-XX:VMOptionsFile="))
            say(say_to, level, SAY_IN_CONFIG, "%s: cannot read the options in %s", option->source,
                say_bytes(value, shown, sizeof(shown)));
        else if (starts_with(value, "-javaagent:"))
            say(say_to, SAY_WARN, SAY_IN_CONFIG, "%s: %s is ignored: Java agents are not loaded",
                option->source, say_bytes(view_until(&value, '='), shown, sizeof(shown)));
        if (!java_options_split(option, &name, &value) || java_options_find(all, name) != option)
            continue;
        const struct rule *rule = rule_of(name);
        if (rule->support == UNSUPPORTED)
            say(say_to, level, SAY_IN_CONFIG, "%s: the JVM option -D%s is not supported; %s",
                option->source, say_bytes(name, shown, sizeof(shown)), rule->advice);
        if (view_is(name, SECURITY_FILE) && value.size > 0)
            check_security_file(arena, say_to, level, value);
    }
}

void java_options_compare(struct arena *arena,
                          const struct say *say_to,
                          const struct java_option *running)
{
    const struct java_option *own = java_options_from_environment(arena);
    for (const struct java_option *option = running; option != NULL; option = option->next) {
        struct view name, value;
        char shown[256];
        if (!java_options_split(option, &name, &value) ||
            java_options_find(running, name) != option || rule_of(name)->support == IRRELEVANT)
            continue;
        const struct java_option *same = java_options_find(own, name);
        if (same != NULL && view_equal(same->text, option->text)) continue;
        say(say_to, SAY_ERROR, SAY_IN_CONFIG,
            "the running Kafka has -D%s in %s, but this environment has %s; put the same option in KAFKA_OPTS, for this check and for Dohle",
            say_bytes(name, shown, sizeof(shown)), option->source,
            same == NULL ? "no such option" : "another value");
    }
}
