/* inside.h - what the mechanisms share. */
#pragma once

#include "core/config.h"
#include "security/sasl/crypto.h"
#include "security/sasl/sasl.h"
#include "text/view_text.h"

#define SASL_FILE_MAX_BYTES (1024u * 1024u) /* Of a JAAS file, a JWKS or an HTTP response. */
#define SASL_AUTHZID_MESSAGE                                                                       \
    "Authentication failed: Client requested an authorization id that is different from username"

/* ---- settings.c: values are in the arena and followed by NUL ---- */

/* With the listener and mechanism prefix, the listener prefix, or none. Null: not set. */
struct view sasl_setting_given(struct sasl_settings *settings, const char *name);
struct view sasl_setting(struct sasl_settings *settings, const char *name);    /* Or the default. */
int64_t sasl_setting_number(struct sasl_settings *settings, const char *name); /* Null is 0. */
/* Only with the listener and mechanism prefix. */
struct view sasl_setting_for_mechanism(struct sasl_settings *settings, const char *name);

/* Selects a mechanism, reads its JAAS configuration, if any, and validates its class settings. */
MUST_USE bool sasl_settings_select(struct sasl_settings *settings, enum sasl_mechanism mechanism);
MUST_USE bool sasl_settings_require(struct sasl_settings *settings,
                                    enum jaas_module module,
                                    const char *name);

/* The JAAS configuration that the selected mechanism would have without dynamic configs. */
struct jaas sasl_settings_static_jaas(struct sasl_settings *settings);

/* Keeps the first error. Returns false. */
bool sasl_settings_fail(struct sasl_settings *settings, const char *format, ...) PRINTF(2, 3);
bool sasl_settings_valid(struct sasl_settings *settings); /* No error, and memory sufficed. */

/* ---- steps ---- */

static inline enum sasl_status sasl_fail(struct sasl_exchange *exchange, const char *reason)
{
    exchange->reason = reason;
    return SASL_FAILED;
}

/* A failure whose reason the client may know. */
static inline enum sasl_status sasl_reject(struct sasl_exchange *exchange, const char *message)
{
    exchange->message = message;
    return sasl_fail(exchange, message);
}

/* True: the step must return SASL_MOVE. */
static inline bool sasl_needs(struct sasl_exchange *exchange, enum sasl_thread thread)
{
    if (exchange->thread >= thread) return false;
    exchange->thread = thread;
    return true;
}

/* Removes "n,[a=AUTHZID]," from `*rest`. False: anything else, such as channel binding. */
MUST_USE bool sasl_gs2_header(struct view *rest, struct view *authzid);

typedef enum sasl_status sasl_stepper(struct sasl_exchange *exchange, struct view token);
sasl_stepper plain_server_step, plain_client_step;
sasl_stepper scram_server_step, scram_client_step;
sasl_stepper oauth_server_step, oauth_client_step;
sasl_stepper kerberos_server_step, kerberos_client_step;
