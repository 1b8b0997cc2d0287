/* cluster_console.c - see cluster_console.h. */
#include "core/controller/cluster_console.h"

#include "core/metadata/image_credentials.h"

static struct console_session missing(struct uuid id)
{
    return (struct console_session){.id = id, .ciphertext = VIEW_EMPTY};
}

struct console_session cluster_console_find(const struct image *image,
                                            struct uuid id,
                                            int64_t wall_ms,
                                            struct arena *arena)
{
    const struct no_op_record *record = image_credentials_session(image, id, arena);
    struct console_session session;
    if (record == NULL || !console_session_read(record->tags, &session) ||
        session.expiry_ms <= wall_ms)
        return missing(id);
    return session;
}

static void add_record(struct step *step, struct console_session session)
{
    struct no_op_record *record = step_add(step, &wire_no_op_record, 0);
    if (record != NULL) record->tags = console_session_encode(step->arena, &session);
}

/* Fills `out` with all sessions but one, the oldest first, and returns their number. The image
 * has them almost in that order. */
static uint32_t list_others(const struct image *image,
                            struct uuid id,
                            struct arena *arena,
                            struct console_session *out)
{
    uint32_t count = 0;
    const struct image_object *object = NULL;
    while ((object = image_next(image, IMAGE_SESSION, object)) != NULL) {
        struct step_record record;
        struct console_session session;
        if (!step_decode(((const struct image_raw *)object)->record, arena, &record)) return 0;
        const struct no_op_record *carrier = record.value.value;
        if (!console_session_read(carrier->tags, &session) || uuid_equal(session.id, id)) continue;
        uint32_t at = count++;
        for (; at > 0 && out[at - 1].expiry_ms > session.expiry_ms; at--)
            out[at] = out[at - 1];
        out[at] = session;
    }
    return count;
}

/* The limit per user keeps one user from logging all others out. */
static void store(const struct image *image,
                  struct step *step,
                  const struct console_session *session)
{
    struct console_session *others =
        step_get(step, (image_count(image, IMAGE_SESSION) + 1) * sizeof(*others));
    if (others == NULL) return;
    uint32_t count = 1;
    uint32_t own_count = 1;
    uint64_t size_bytes = session->ciphertext.size;
    add_record(step, *session);
    for (uint32_t i = list_others(image, session->id, step->arena, others);
         i > 0 && step_room(step) > 0; i--) {
        const struct console_session *other = &others[i - 1];
        if (other->expiry_ms <= step->wall_ms ||
            (other->owner == session->owner && ++own_count > CONSOLE_SESSIONS_PER_USER) ||
            count == CONSOLE_SESSIONS_MAX ||
            size_bytes + other->ciphertext.size > CONSOLE_SESSIONS_BYTES) {
            add_record(step, missing(other->id));
        } else {
            count++;
            size_bytes += other->ciphertext.size;
        }
    }
}

enum step_result cluster_console_step(const struct image *image,
                                      struct step *step,
                                      const struct console_session_request *in,
                                      struct console_session *out)
{
    *out = cluster_console_find(image, in->id, step->wall_ms, step->arena);
    bool exists = out->ciphertext.size > 0;
    bool fits = in->ciphertext.size > 0 && in->ciphertext.size <= CONSOLE_SESSION_BYTES;
    if (in->action == CONSOLE_SESSION_CREATE && !exists && fits) {
        out->owner = in->owner;
        out->expiry_ms = step->wall_ms + CONSOLE_SESSION_MS;
        out->ciphertext = in->ciphertext;
        store(image, step, out);
    } else if (in->action == CONSOLE_SESSION_REPLACE && exists && fits &&
               out->revision == in->revision) {
        out->revision++;
        out->ciphertext = in->ciphertext;
        store(image, step, out);
    } else if (in->action == CONSOLE_SESSION_DELETE && exists) {
        *out = missing(in->id);
        add_record(step, *out);
    }
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}
