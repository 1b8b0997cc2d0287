/* explain_transaction.c - see explain_transaction.h.
 *
 * The log has only the producer id. The transactional id is known to the shard that coordinates it,
 * and to the leader that verified the first write. */
#include "broker/monitoring/explain_transaction.h"

#include "broker/monitoring/explain.h"
#include "broker/produce/verification.h"
#include "broker/transaction/transaction_coordinator.h"
#include "log/partition/producers_query.h"
#include "text/json_writer.h"

struct open_transaction {
    struct log_producer producer;
    struct view id; /* Null: unknown. */
    int64_t age_ms; /* Without an id: of its newest record, by the producer's timestamp. */
};

static bool find(struct replica *replica, struct open_transaction *out)
{
    if (!log_oldest_transaction(replica->log, &out->producer)) return false;
    int64_t start_wall_ms = MAX(out->producer.last_timestamp_ms, 0);
    out->id =
        transaction_coordinator_owner(replica->node, out->producer.producer_id, &start_wall_ms);
    if (out->id.null)
        out->id = verification_owner(replica, out->producer.producer_id,
                                     out->producer.txn_offset_first, &start_wall_ms);
    out->age_ms = MAX(io_wall_ms(replica->node->io) - start_wall_ms, 0);
    return true;
}

void explain_transaction_text(struct out *out, struct replica *replica)
{
    struct open_transaction open;
    if (!find(replica, &open)) return;
    out_format(
        out,
        "read_committed consumers wait at offset %lld for the transaction of producer %lld, epoch %d\n  ",
        (long long)open.producer.txn_offset_first, (long long)open.producer.producer_id,
        open.producer.epoch);
    if (open.id.null) {
        out_format(
            out,
            "its newest record is %lld ms old; `dohle txn list --producer-id %lld` shows its owner\n",
            (long long)open.age_ms, (long long)open.producer.producer_id);
        return;
    }
    out_text(out, "transactional id ");
    out_literal(out, open.id);
    out_format(out, ", open for %lld ms; see `dohle txn describe`\n", (long long)open.age_ms);
}

void explain_transaction_json(struct json_writer *w, struct replica *replica)
{
    struct open_transaction open;
    if (!find(replica, &open)) return;
    JSON_PUT(w, JSON_OBJECT("openTransaction"),
             JSON_INT("startOffset", open.producer.txn_offset_first),
             JSON_INT("producerId", open.producer.producer_id),
             JSON_INT("producerEpoch", open.producer.epoch), JSON_INT("ageMs", open.age_ms),
             JSON_NULLABLE("transactionalId", open.id), JSON_END);
}
