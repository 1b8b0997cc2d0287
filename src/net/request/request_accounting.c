/* request_accounting.c - a request's metrics, log line, processor time and quotas. */
#include <stdio.h>

#include "gen/errors.h"
#include "net/request/requests.h"

/* ---- metrics and the log --------------------------------------------------------------------- */

void request_error(struct request *request, int16_t error_code)
{
    request->errors_counted = true;
    metrics_request(&request->shard->metrics, request->api->key, request->version, error_code);
}

/* How long after its arrival the connection was still throttled for earlier requests. */
static int64_t throttled_ms(const struct request *request)
{
    if (request->connection == NULL) return 0;
    return MIN(request->connection->muted_until_ms, request->handled_ms) - request->arrived_ms;
}

static void say_request(struct request *request,
                        enum say_level level,
                        const char *word,
                        int64_t took_ms)
{
    char client[80], from[sizeof(request->principal.host) + 8] = "a closed connection";
    if (request->peer.host != NULL)
        (void)snprintf(from, sizeof(from), "%s:%u", request->peer.host, request->peer.port);
    char cause[96] = "";
    if (level == SAY_WARN && throttled_ms(request) > 0)
        (void)snprintf(cause, sizeof(cause),
                       "; it waited %lld ms because a quota throttled the client",
                       (long long)throttled_ms(request));
    say(request->shard->say, level, SAY_IN_REQUEST,
        "%s%s v%d from %s on %s, client \"%s\", id %d: %u bytes, %lld ms%s", word,
        request->api->name, request->version, from, request->listener->name,
        say_bytes(request->client_id, client, sizeof(client)), request->correlation_id,
        request->frame_bytes, (long long)took_ms, cause);
}

void request_account(struct request *request)
{
    struct shard *shard = request->shard;
    const struct shard_settings *settings = &shard->runtime->settings;
    if (!request->errors_counted) request_error(request, KAFKA_NONE);
    int64_t now_ms = io_now_ms(shard->io);
    int64_t took_ms = now_ms - request->arrived_ms;
    latency_observe(&shard->requests->latency, request, now_ms);
    if (settings->slow_request_ms > 0 &&
        took_ms > settings->slow_request_ms + request->patience_ms) {
        uint32_t dropped;
        metric_add(&shard->metrics, METRIC_REQUESTS_SLOW, 1);
        if (say_allowed(&shard->requests->slow_log_limit, now_ms, &dropped))
            say_request(request, SAY_WARN, "slow: ", took_ms);
    } else if (settings->log_requests) {
        say_request(request, SAY_INFO, "", took_ms);
    } else if (say_on(shard->say, SAY_DEBUG, SAY_IN_REQUEST)) {
        say_request(request, SAY_DEBUG, "", took_ms);
    }
}

/* ---- processor time and quotas --------------------------------------------------------------- */

/* Reading a thread's processor time is a system call, so about one request a millisecond is timed.
 */
#define SAMPLING_WINDOW     32U /* Timed requests, after which the period is set again. */
#define SAMPLING_PERIOD_MAX 1024U

static void adapt_period(struct request_sampling *sampling, int64_t now_ms)
{
    int64_t elapsed_ms = now_ms - sampling->start_ms;
    if (++sampling->timed_count < SAMPLING_WINDOW && elapsed_ms < 1000) return;
    int64_t per_ms = (int64_t)sampling->timed_count * sampling->period / MAX(elapsed_ms, 1);
    sampling->period = (uint32_t)MIN(MAX(per_ms, 1), (int64_t)SAMPLING_PERIOD_MAX);
    sampling->timed_count = 0;
    sampling->start_ms = now_ms;
}

void request_sample(struct request *request)
{
    struct shard *shard = request->shard;
    struct request_sampling *sampling = &shard->requests->sampling;
    if (shard->runtime->charging == SHARD_CHARGE_TIME) {
        request->cpu_weight = 1;
    } else if (sampling->skip_count > 0) {
        sampling->skip_count--;
    } else {
        request->cpu_weight = sampling->period = MAX(sampling->period, 1U);
        adapt_period(sampling, io_now_ms(shard->io));
        /* A fixed distance could fall into step with clients that take turns. */
        sampling->skip_count =
            (uint32_t)(io_random(shard->io, IO_RANDOM_HASH) % (2 * sampling->period - 1));
    }
}

void request_work(struct request *request)
{
    if (!request_is_timed(request) || request->work_ns != 0) return;
    request->work_ns = io_cpu_ns(request->shard->io);
}

void request_rest(struct request *request)
{
    if (request->work_ns == 0) return;
    request->cpu_ns += io_cpu_ns(request->shard->io) - request->work_ns;
    request->work_ns = 0;
}

void request_call(struct request *request, void (*function)(struct request *request))
{
    struct requests *all = request->shard->requests;
    request_work(request);
    all->working = request;
    function(request);
    if (all->working != NULL) request_rest(all->working); /* It is parked. */
    all->working = NULL;
}

void request_deliver(struct request *request, void *response, const char *close_reason)
{
    struct requests *all = request->shard->requests;
    request_rest(request);
    if (all->working == request) all->working = NULL; /* Another thread may free it from now on. */
    request->deliver(request, response, close_reason);
}

void request_throttle(struct request *request, int64_t throttle_ms)
{
    request->throttle_ms = MAX(request->throttle_ms, throttle_ms);
}

static bool has_quotas(const struct connection *connection)
{
    return connection != NULL &&
           (connection->auth == NULL || connection->auth->state == AUTHENTICATION_READY);
}

void request_charge(struct request *request, void *response)
{
    struct shard *shard = request->shard;
    const struct net_runtime *runtime = shard->runtime;
    if (UNLIKELY(runtime_api_has(shard, request->api->key, NET_API_AUDITED)))
        runtime->hooks.audit(shard, request, response);
    if (runtime->charging != SHARD_CHARGE_NOTHING && has_quotas(request->connection)) {
        request_rest(request);
        request_throttle(request, runtime->hooks.charge(shard, request, response != NULL));
    }
    if (UNLIKELY(runtime->observed)) {
        request_rest(request);
        runtime->hooks.observe(shard, request, response);
    }
    if (request->throttle_ms <= 0 || response == NULL) return;
    uint16_t at = request->api->throttle_at;
    int32_t throttle_ms = (int32_t)MIN(request->throttle_ms, INT32_MAX);
    if (at != WIRE_NO_THROTTLE) memcpy((uint8_t *)response + at, &throttle_ms, sizeof(throttle_ms));
}
