/* repair.h - keeps a damaged or wiped replica from leading until it has been fetched again.
 *
 * The controller removes a replica from the ISR, and never elects it, while the metadata places it
 * in a directory that its broker has not registered. That state survives restarts, and Apache
 * Kafka's controller honours it too. The recorded directory goes through:
 *
 *   real --log fails--> RESIGNED --another broker leads--> LOST --refetched--> real
 *
 * Under RESIGNED the files are untouched, so a log that opens again returns at once. Under LOST
 * they may be a partial copy. A wiped disk has a new id, and the old one acts as RESIGNED. */
#pragma once

#include "broker/replica/replica.h"

/* True: the metadata must not have the replica's real directory now, but `*directory`. */
bool repair_directory(const struct replica *replica, struct uuid *directory);

/* Whether a damaged log may be replaced by an empty one: it cannot be elected, and has a leader. */
bool repair_may_replace(const struct replica *replica);
