/* explain_transaction.h - the open transaction that holds back a partition's last stable offset. */
#pragma once

#include "broker/replica/replica.h"
#include "text/json_writer.h"
#include "text/out.h"

/* Append a line, or a JSON member; nothing if no transaction is open. The replica's log must be
 * open. */
void explain_transaction_text(struct out *out, struct replica *replica);
void explain_transaction_json(struct json_writer *w, struct replica *replica);
