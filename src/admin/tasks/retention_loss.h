/* retention_loss.h - which stored records a change of configs would delete. It changes nothing,
 * and uses only requests that Apache Kafka has.
 *
 * A count is of the offsets that a new or lower limit exposes. Brokers delete whole segments, so
 * some of them may stay longer. What cannot be read counts as a loss. Results are in the client's
 * arena. False: an error was reported. */
#pragma once

#include "admin/tasks/configs.h"

#define RETENTION_LOSS_UNCOUNTED (-1)

struct retention_loss {
    struct view topic;
    const configs_change *changes; /* Borrowed. Of any configs. */
    int32_t change_count;

    int64_t records; /* 0: the change needs no confirmation. Or RETENTION_LOSS_UNCOUNTED. */
    /* "retention.ms changes from 30 days to 1 hour, which can delete 19 of 20 records", in lower
     * case and without a full stop. Empty if the topic's retention stays as it is. */
    struct view text;
};

/* For changes of the topics' own configs. The caller sets the first three members of each. */
MUST_USE bool retention_loss_of_topics(struct talk *talk,
                                       struct retention_loss *topics,
                                       uint32_t count);

struct retention_losses {
    struct view text;             /* How the default changes; may be empty. */
    struct retention_loss *items; /* The topics that would lose records, by name. */
    uint32_t count;
};

/* For a change of one broker's configs or, with a negative id, of the cluster's defaults. It covers
 * the topics of the metadata. */
MUST_USE bool retention_loss_of_defaults(struct talk *talk,
                                         int32_t broker,
                                         const configs_change *changes,
                                         int32_t change_count,
                                         struct retention_losses *out);
