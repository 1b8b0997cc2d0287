/* transactions.c - see transactions.h. */
#include "broker/produce/transactions.h"

#include "broker/broker.h"
#include "broker/produce/produce.h"

int16_t transactions_reject(struct request *request, struct view transactional_id)
{
    struct node *node = node_of(request->shard);
    char id[80], client[80];
    uint32_t dropped;
    if (say_allowed(&node->produces->transactions_log, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "rejected transactional.id \"%s\" of client \"%s\": " TRANSACTIONS_UNSUPPORTED
            " (%u more not shown)",
            say_bytes(transactional_id, id, sizeof(id)),
            say_bytes(request->client_id, client, sizeof(client)), dropped);
    return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}
