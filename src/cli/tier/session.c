/* session.c - see session.h. */
#include "cli/tier/session.h"

#include <errno.h>

#include "cli/node/start.h"
#include "io/posix/posix.h"
#include "text/view_text.h"

#define CHECK_TIMEOUT_MS 60000
#define RETRY_SECONDS    120
#define DELAY_REPORT_MS  15000

/* Of the lines "DATE TIME LEVEL LOGGER: TEXT", warnings and errors concern these commands. */
static void print_problem(void *context, const char *line, size_t size)
{
    struct session *session = context;
    struct view rest = view_of(line, (uint32_t)size - 1), words[4];
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        words[i] = view_until(&rest, ' ');
    if (view_is(words[2], "error"))
        (void)cli_fail(session->cli, CLI_FAILED, "%.*s", (int)rest.size, (const char *)rest.data);
    else if (view_is(words[2], "warn"))
        cli_warn(session->cli, "%.*s", (int)rest.size, (const char *)rest.data);
}

static void on_done(struct io_object_op *op)
{
    struct session *session = container_of(op, struct session, op);
    for (int64_t i = 0; session->each != NULL && i < op->result && !session->stopped; i++) {
        session->stopped = !session->each(session->context, &op->entries[i]);
        (void)snprintf(session->last_key, sizeof(session->last_key), "%s", op->entries[i].key);
    }
}

static enum cli_exit load_settings(struct session *session)
{
    struct cli *cli = session->cli;
    const char *url = cli_value(cli, "tier");
    const char *set =
        view_string(view_format(&session->arena, "dohle.tier.url=%s", url == NULL ? "" : url));
    struct settings_source source = {.file = cli_value(cli, "config"),
                                     .set = &set,
                                     .set_count = url != NULL,
                                     .skip_java_options = true};
    if (source.file == NULL && (url == NULL || url[0] == '\0'))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--config FILE or --tier URL is required");
    if (url != NULL && url[0] != '\0' && strstr(url, "://") == NULL)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE, "--tier must be s3://BUCKET/PREFIX or file:///ABSOLUTE/PATH");
    enum cli_exit code =
        start_load_settings(cli, source, &session->settings, &session->arena, &session->say);
    if (code != CLI_OK || session->settings.tier != NULL) return code;
    return (enum cli_exit)cli_fail(
        cli, CLI_FAILED, "%s does not configure a broker with tiered storage", source.file);
}

static void init(struct cli *cli, struct session *out)
{
    *out = (struct session){
        .cli = cli, .say = {.fd = -1, .sink = print_problem, .context = out},
             .op.done = on_done
    };
    arena_init(&out->arena, cli->mem, 0);
}

static const char *connect_store(struct session *session, const struct tier_options *options)
{
    struct tier_store *store = &session->store;
    session->config = options->store;
    session->config.create_root = false; /* It may be missing because a volume is not mounted. */
    session->config.s3.retry_ms = session->retry_ms;
    *store = (struct tier_store){.io = posix_new(session->cli->mem), .format = &options->format};
    if (store->io == NULL) return strerror(errno);
    if (io_object_open(store->io, &session->config, &store->objects, session->op.error) != 0)
        return session->op.error;
    session->cache = tier_cache_new(&(struct tier_cache_options){
        .store = store, .limit_bytes = options->cache_bytes, .unreadable_is_damaged = true});
    return session->cache != NULL ? NULL : "out of memory";
}

static enum cli_exit open_store(struct cli *cli, struct session *out)
{
    enum cli_exit code = load_settings(out);
    const char *error = code == CLI_OK ? connect_store(out, out->settings.tier) : NULL;
    return error == NULL
               ? code
               : (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not open the store: %s", error);
}

enum cli_exit session_open(struct cli *cli, struct session *out)
{
    init(cli, out);
    return open_store(cli, out);
}

enum cli_exit session_open_patient(struct cli *cli, struct session *out)
{
    long long seconds = RETRY_SECONDS;
    init(cli, out);
    enum cli_exit code = cli_integer(cli, "retry-for", (struct cli_range){0, 86400}, &seconds);
    out->retry_ms = (uint32_t)seconds * 1000;
    return code == CLI_OK ? open_store(cli, out) : code;
}

/* Runs the event loop once, for a wait that began at `since_ms`. */
static void wait_once(struct session *session, int64_t since_ms, int64_t until_ms)
{
    struct io *io = session->store.io;
    bool quiet = session->retry_ms == 0 || session->delay_reported;
    io_turn(io, quiet ? until_ms : MIN(until_ms, since_ms + DELAY_REPORT_MS));
    if (quiet || io_now_us(io) / 1000 < since_ms + DELAY_REPORT_MS) return;
    session->delay_reported = true;
    cli_warn(session->cli,
             "the store is slow or failing; each request is repeated for up to %u s (--retry-for)",
             session->retry_ms / 1000);
}

/* Whether a call of tier/cache.h with this result must be repeated. If so, it has waited. */
static bool must_repeat(struct session *session, enum tier_result result)
{
    if (result != TIER_LATER && result != TIER_BUSY) {
        session->waiting_since_ms = 0;
        return false;
    }
    int64_t now_ms = io_now_us(session->store.io) / 1000;
    if (session->waiting_since_ms == 0) session->waiting_since_ms = now_ms;
    wait_once(session, session->waiting_since_ms, now_ms + TIER_BUSY_RETRY_MS);
    return true;
}

void session_check_store(struct cli *cli, const struct tier_options *options, const struct say *log)
{
    struct session session;
    init(cli, &session);
    const char *location = session_location(options, &session.arena),
               *error = connect_store(&session, options);
    if (error == NULL) {
        io_object_list(session.store.objects, &session.op, options->format.prefix, NULL);
        int64_t result = session_wait(&session, CHECK_TIMEOUT_MS);
        if (result < 0) error = session.op.error;
    }
    if (error != NULL)
        say(log, SAY_ERROR, SAY_IN_CONFIG, "could not list tiered storage at %s: %s", location,
            error);
    else
        say(log, SAY_INFO, SAY_IN_CONFIG,
            "tiered storage at %s can be listed; `dohle doctor --config` also tests writing",
            location);
    session_close(&session);
}

void session_close(struct session *session)
{
    if (session->cache != NULL) tier_cache_stop(session->cache);
    while (session->cache != NULL && !tier_cache_idle(session->cache))
        (void)must_repeat(session, TIER_LATER);
    tier_cache_free(session->cache);
    io_object_close(session->store.objects);
    io_free(session->store.io);
    settings_close(&session->settings);
    arena_free(&session->arena);
}

int64_t session_wait(struct session *session, int64_t timeout_ms)
{
    struct io *io = session->store.io;
    struct io_object_op *op = &session->op;
    int64_t since_ms = io_now_us(io) / 1000;
    int64_t until_ms = timeout_ms == 0 ? INT64_MAX : since_ms + timeout_ms;
    while (op->in_flight && io_now_ms(io) < until_ms)
        wait_once(session, since_ms, until_ms);
    io_object_cancel(session->store.objects, op);
    while (op->in_flight)
        io_turn(io, INT64_MAX);
    if (op->result != -ECANCELED) return op->result;
    (void)snprintf(op->error, sizeof(op->error), "the store did not answer within %lld s",
                   (long long)timeout_ms / 1000);
    return -ETIMEDOUT;
}

bool session_list(struct session *session,
                  const char *start,
                  bool (*each)(void *context, const struct io_object_entry *entry),
                  void *context)
{
    const char *prefix =
        view_string(view_format(&session->arena, "%s%s", session->store.format->prefix, start));
    int64_t result;
    session->each = each;
    session->context = context;
    session->stopped = false;
    session->last_key[0] = '\0';
    do {
        io_object_list(session->store.objects, &session->op, prefix, session->last_key);
        result = session_wait(session, 0);
    } while (result >= 0 && session->op.more && !session->stopped);
    session->each = NULL;
    if (result < 0)
        (void)cli_fail(session->cli, CLI_FAILED, "could not list the store: %s", session->op.error);
    return result >= 0 && !session->stopped;
}

enum tier_result session_read(struct session *session,
                              struct tier_ref ref,
                              int64_t offset,
                              struct tier_batches *out)
{
    struct tier_read read = {ref, offset, INT64_MAX, .max_bytes = UINT32_MAX / 4, .min_one = true};
    enum tier_result result;
    while (must_repeat(session, result = tier_cache_read(session->cache, &read, out)))
        continue;
    return result;
}

enum tier_result session_index(struct session *session,
                               struct tier_ref ref,
                               enum tier_index index,
                               struct tier_bytes *out)
{
    enum tier_result result;
    *out = (struct tier_bytes){0};
    while (must_repeat(session, result = tier_cache_index(session->cache, ref, index, out)))
        continue;
    return result;
}

enum tier_result session_describe(struct session *session,
                                  struct tier_ref ref,
                                  struct tier_description *out)
{
    enum tier_result result;
    while (must_repeat(session, result = tier_cache_describe(session->cache, ref, out)))
        continue;
    return result;
}

const char *session_location(const struct tier_options *options, struct arena *arena)
{
    bool s3 = options->store.backend == IO_OBJECT_S3;
    return view_string(view_format(arena, "%s://%s/%s", s3 ? "s3" : "file",
                                   s3 ? options->store.s3.bucket : options->store.root,
                                   options->format.prefix));
}
