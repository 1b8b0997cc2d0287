/* tls_java.c - the JVM options that Kafka's TLS obeys. */
#include "security/tls/tls_private.h"

#include "security/java_options.h"

bool tls_settings_verify_peers(const struct tls_settings *settings)
{
    struct view auth = settings->values[TLS_CLIENT_AUTH];
    return settings->client || (!auth.null && !tls_value_is(auth, "none"));
}

bool tls_settings_apply_java(struct tls_settings *settings,
                             struct arena *arena,
                             struct tls_error *error)
{
    struct view *values = settings->values;
    struct view location = java_options_property(arena, "javax.net.ssl.trustStore");
    bool revocation = tls_value_is(java_options_property(arena, JAVA_CHECK_REVOCATION), "true");
    settings->ignore_truststore_dates = true;
    if (!tls_settings_verify_peers(settings)) return true;
    if (location.size > 0 && values[TLS_TRUSTSTORE_LOCATION].size == 0 &&
        values[TLS_TRUSTSTORE_CERTIFICATES].size == 0) {
        struct view password = java_options_property(arena, "javax.net.ssl.trustStorePassword");
        values[TLS_TRUSTSTORE_LOCATION] = location;
        values[TLS_TRUSTSTORE_TYPE] = java_options_property(arena, "javax.net.ssl.trustStoreType");
        values[TLS_TRUSTSTORE_PASSWORD] = password.size > 0 ? password : VIEW_NULL;
    }
    if (arena->failed) return tls_fail(error, "not enough memory");
    return !revocation || values[TLS_CRL_LOCATION].size > 0 ||
           tls_fail(error,
                    "the JVM option -D" JAVA_CHECK_REVOCATION
                    "=true needs revocation lists, which Dohle does not download; put them in a "
                    "file and set %s",
                    tls_setting_name(TLS_CRL_LOCATION));
}
