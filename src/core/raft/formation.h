/* formation.h - decides whether an empty voter may be formatted automatically for a new cluster.
 *
 * A voter that formats itself beside an existing cluster can vote away committed metadata, or serve
 * a second, empty cluster. So the voters agree in two phases. A voter agrees, and stores that,
 * when every voter is empty and no broker has the metadata of a cluster. It is formatted when all
 * have agreed. No cluster is therefore formed that a restarted voter could not join. */
#pragma once

#include "base/view.h"

enum formation_voter {
    FORMATION_SILENT,  /* It does not answer, which proves nothing. */
    FORMATION_EMPTY,   /* It is not formatted. */
    FORMATION_AGREED,  /* It is not formatted, and has stored its agreement. */
    FORMATION_RUNNING, /* It is formatted. */
    FORMATION_FOREIGN, /* The empty node at its address has another node id or cluster id. */
};

/* What the nodes that have connected to this voter have shown. A later value replaces an earlier
 * one. */
enum formation_callers {
    FORMATION_CALLERS_EMPTY,   /* Also if there was none. */
    FORMATION_CALLERS_UNKNOWN, /* TLS or SASL could not be completed with one. */
    FORMATION_CALLERS_MEMBER,  /* One has a metadata log or a registration. */
};

struct formation_facts {
    /* For each of log.dirs and metadata.log.dir: whether it is formatted, has data or cannot be
     * read. */
    const bool *directory_used;
    uint32_t directory_count;
    bool agreed; /* This voter has stored its agreement, possibly before a restart. */
    /* The latest answers of the other voters, asked for after `callers` was read. */
    const enum formation_voter *voters;
    uint32_t voter_count;
    enum formation_callers callers;
    bool listened;           /* Long enough for every running broker to have connected. */
    uint32_t silent_brokers; /* Those that the operator has named, and have not reported empty. */
};

enum formation_decision {
    FORMATION_NOT_EMPTY, /* Do not format, and do not answer as an empty voter. */
    FORMATION_WAIT,      /* Ask again. */
    FORMATION_AGREE,     /* Store the agreement, and only then answer FORMATION_AGREED. */
    FORMATION_FORMAT,
    FORMATION_CLUSTER_EXISTS, /* A voter runs that was not formed with this one. Do not format. */
    FORMATION_MISCONFIGURED,  /* A voter is FORMATION_FOREIGN. Do not format. */
};

enum formation_decision formation_decide(const struct formation_facts *facts);
