/* preview.h - what a start would do with a log, and what a scrub would find afterwards.
 *
 * It runs the server's own inspection, plan and segment check, and changes no file. It does not
 * replay a journal, and assumes the default of producer.id.expiration.ms. Memory: from io_mem().
 * Calls block. */
#pragma once

#include "log/format/gap_evidence.h"
#include "log/partition/loss/loss_list.h"
#include "log/recovery/plan.h"

struct log_preview_segment {
    int64_t base;
    uint32_t intact_bytes;  /* Of BASE.log, before any damage. */
    bool whole;             /* A start keeps that file as it is, and it has no damaged bytes. */
    struct offset_span gap; /* After it: offsets that are absent, but not known to be lost. */
};

struct log_preview {
    /* Set by the caller; the rest starts zeroed. */
    const char *folder; /* The partition directory. */
    const char *name;   /* Its name in the log directory. Any other text: no checkpoint applies. */
    enum log_fact compacted, tiered, replicated; /* From the cluster metadata. */
    /* May be NULL. Called for the segments that the plan keeps, once `seen` and `plan` are set. */
    void (*segment_checked)(struct log_preview *preview, const struct log_preview_segment *segment);

    struct log_evidence seen;
    struct log_plan plan;    /* `start` is what remains once the topic's config is known. */
    struct loss_list losses; /* Those that nobody has accepted. The caller frees the list. */
    bool lost_earlier;       /* See log_unaccepted_exists(). */
    bool offline;          /* By the plan, or because the replica may not lead with those losses. */
    struct disk_path path; /* What an error is about. */
};

/* Read the files that all logs of a log directory share. 0 or -errno. `*out` has that one
 * directory and is only for log_preview_run(). logs_abandon() frees it. */
MUST_USE int log_preview_open(struct io *io, const char *directory, struct logs **out);

/* Reads every batch. 0, or -errno, which would take the log offline. */
MUST_USE int log_preview_run(struct logs *logs, struct log_preview *preview);
