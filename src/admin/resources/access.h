/* access.h - who a login is, and who may use a topic. Results are in the client's arena. */
#pragma once

#include "admin/resources/acls.h"
#include "core/acl/acl_groups.h"
#include "text/json_writer.h"

struct access_names {
    struct view *items;
    int32_t count;
};

/* The client's own login, as a broker sees it. */
struct access_login {
    struct view principal;
    struct view access; /* See ACL_CALLER_ACCESS_KEY. */
    bool groups_known;
    struct access_names groups;
};

/* Needs no permission. False: an error was reported. */
MUST_USE bool access_read_login(struct talk *talk, struct access_login *out);
void access_put_login_json(struct json_writer *writer, const struct access_login *login);

/* What decides access beside the ACLs, according to one broker. */
struct access_settings {
    const char *problem; /* Why no broker has told them, until the next request; or NULL. */
    enum access_default {
        ACCESS_DEFAULT_UNKNOWN,
        ACCESS_DEFAULT_DENY,
        ACCESS_DEFAULT_ALLOW
    } uncovered;
    enum acl_group_readers readers; /* None, if unknown. */
    enum acl_groups_claim claim;
    struct view caller; /* Empty if unknown. */
    bool super_users_known;
    struct access_names super_users;
};

/* Reports nothing. Kafka leaves some or all of it unknown. */
struct access_settings access_read_settings(struct talk *talk);
bool access_is_super_user(const struct access_settings *settings, struct view principal);

enum access_verdict { ACCESS_NOT_ALLOWED, ACCESS_ALLOWED, ACCESS_DENIED, ACCESS_UNKNOWN };

/* "not allowed", "allowed", "denied" (by a DENY ACL) or "unknown". Static text. */
const char *access_verdict_name(enum access_verdict verdict);

/* A user counts as in no group, and a group's member as having no ACLs of its own. */
struct access_row {
    struct view principal, host; /* User:* stands for those without a row of their own. */
    enum access_verdict read, write;
    const char *note; /* Static text, or "". */
};

struct access_topic {
    bool enforced;           /* The broker has an authorizer. */
    struct access_row *rows; /* Sorted by principal and host. */
    int32_t count;
    const char *notes[3]; /* Static text. */
    int32_t note_count;
};

/* Decides as a broker does. Needs Describe on the cluster. False: an error was reported. */
MUST_USE bool access_read_topic(struct talk *talk, struct view topic, struct access_topic *out);

/* Adds the members "enforced", "access" and "notes" to the open object. */
void access_put_topic_json(struct json_writer *writer, const struct access_topic *topic);
