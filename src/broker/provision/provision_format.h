/* provision_format.h - what `dohle format` decides and does. All calls block. */
#pragma once

#include "broker/provision/lost_identity.h"

/* What the operator has asked for. */
enum provision_format_mode {
    FORMAT_MODE_NONE,
    FORMAT_MODE_STANDALONE,
    FORMAT_MODE_INITIAL, /* With the voters in options.format. */
    FORMAT_MODE_JOIN,
};

enum provision_format_verdict {
    FORMAT_ALLOWED,
    FORMAT_E_IDENTITY,       /* A lost meta.properties cannot be restored: `identity_result`. */
    FORMAT_E_STATIC_QUORUM,  /* The mode creates a dynamic quorum, but the settings a static one. */
    FORMAT_E_INITIAL_ROLE,   /* The initial voters list a broker, or lack this controller. */
    FORMAT_E_NOT_CONTROLLER, /* A broker cannot be standalone. */
    FORMAT_E_MODE_NEEDED,    /* A controller of a dynamic quorum needs one. */
    FORMAT_E_SECOND_CLUSTER, /* Standalone, although the settings name other controllers. */
    FORMAT_E_NOTHING_TO_JOIN, /* The settings name no other controller. */
};

struct provision_format {
    /* Set by the caller. options.quorum is at first what `dohle start` would format with, and
     * options.cluster_id is required. */
    struct node_options options;
    enum provision_format_mode mode;
    bool ignore_formatted;
    bool may_name_others; /* There is no FORMAT_E_SECOND_CLUSTER. */

    /* Set by provision_format_plan(). With a lost directory, only meta.properties is restored. */
    struct lost_identity identity;
    int identity_result; /* Of lost_identity_diagnose(). */

    bool formatted[LOG_DIRS_MAX]; /* Set by provision_format_run(). */
};

/* Changes no file. With FORMAT_ALLOWED, options.quorum is the kind of quorum to format with. */
MUST_USE enum provision_format_verdict provision_format_plan(struct provision_format *format);

/* After FORMAT_ALLOWED. 0, or -errno after logging it. */
MUST_USE int provision_format_run(struct provision_format *format);
