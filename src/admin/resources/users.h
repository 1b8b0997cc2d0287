/* users.h - SCRAM credentials. Results are in the client's arena. */
#pragma once

#include "admin/talk.h"
#include "gen/describe_user_scram_credentials_response.h"
#include "gen/user_scram_credential_record.h"
#include "security/sasl/sasl.h"

typedef struct describe_user_scram_credentials_response_describe_user_scram_credentials_result
    users_entry;

#define USERS_PASSWORD_MAX_BYTES 4096U

struct users_credential {
    struct view user, password;
    enum sasl_mechanism mechanism;
    int32_t iterations;
};

/* All users. The caller checks the error code. NULL: an error was reported. */
MUST_USE const struct describe_user_scram_credentials_response *users_describe(struct talk *talk);

/* These set `error` to the broker's code. False: there is none, and an error was reported. */
MUST_USE bool users_set(struct talk *talk,
                        const struct users_credential *credential,
                        int16_t *error);
MUST_USE bool users_import(struct talk *talk,
                           const struct user_scram_credential_record *credential,
                           int16_t *error);
MUST_USE bool users_delete(struct talk *talk,
                           struct view user,
                           enum sasl_mechanism mechanism,
                           int16_t *error);

/* The same in one request, which may name a user only once. `errors` gets a code for each. */
MUST_USE bool users_set_all(struct talk *talk,
                            const struct users_credential *credentials,
                            int32_t count,
                            int16_t *errors);

/* Why SCRAM cannot use this name or password, as static text; or NULL. */
const char *users_name_problem(struct view user);
const char *users_password_problem(struct view password);

/* Reports a warning if the password is probably not the one that was meant. */
void users_warn_about_password(struct talk *talk, struct view password);
