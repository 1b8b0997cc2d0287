/* pipeline.h - sends many independent requests without a round trip for each. */
#pragma once

#include "copy/cluster/brokers.h"

struct pipeline {
    uint32_t count;
    /* Sets the call's destination and question, whose body may be in `call->arena`. False: this
     * index needs no request. */
    bool (*prepare)(void *context, uint32_t index, struct talk_call *call);
    /* Gets each call that has a response, in order. The response is valid until it returns. */
    enum copy_result (*take)(void *context, uint32_t index, const struct talk_call *call);
    void *context;
};

/* Continues after a failure, and returns the worst result. A broker that has not responded
 * gets no further requests. */
MUST_USE enum copy_result pipeline_run(struct brokers *brokers, struct pipeline pipeline);
