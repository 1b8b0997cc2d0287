/* cluster_console.c - see cluster_console.h.
 *
 * A snapshot by Kafka or an older release omits all entries, so this controller may lack a session
 * that other nodes have. Its logout would write nothing, and it would return with the next leader.
 *
 * So one entry holds a start offset, and sessions from before that offset have ended. An image with
 * this entry has all later ones. A controller without it writes it before it treats any session as
 * missing. A session's revision begins at the offset of its creation, and never overtakes the log.
 */
#include "core/controller/cluster_console.h"

#include "core/metadata/image_credentials.h"

static struct console_session missing(struct uuid id)
{
    return (struct console_session){.id = id, .ciphertext = VIEW_EMPTY};
}

/* The revision of this entry is the start offset. */
static const struct uuid start_id = {{[15] = 1}};

static bool read_entry(const struct image *image,
                       struct uuid id,
                       struct arena *arena,
                       struct console_session *out)
{
    const struct no_op_record *record = image_credentials_session(image, id, arena);
    return record != NULL && console_session_read(record->tags, out);
}

/* -1: the image has none. */
static int64_t start_offset(const struct image *image, struct arena *arena)
{
    struct console_session start;
    return read_entry(image, start_id, arena, &start) ? start.revision : -1;
}

struct console_session cluster_console_find(const struct image *image,
                                            struct uuid id,
                                            int64_t wall_ms,
                                            struct arena *arena)
{
    struct console_session session;
    if (!read_entry(image, id, arena, &session) || session.expiry_ms <= wall_ms ||
        session.revision < start_offset(image, arena) || arena->failed)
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
        if (!console_session_read(carrier->tags, &session) || uuid_equal(session.id, id) ||
            uuid_equal(session.id, start_id))
            continue;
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
    *out = missing(in->id);
    if (uuid_equal(in->id, start_id)) return STEP_DONE;
    *out = cluster_console_find(image, in->id, step->wall_ms, step->arena);
    bool exists = out->ciphertext.size > 0;
    bool fits = in->ciphertext.size > 0 && in->ciphertext.size <= CONSOLE_SESSION_BYTES;
    if (!exists && start_offset(image, step->arena) < 0)
        add_record(step, (struct console_session){.id = start_id,
                                                  .revision = step->offset_next,
                                                  .ciphertext = VIEW("start")});
    if (in->action == CONSOLE_SESSION_CREATE && !exists && fits) {
        out->revision = step->offset_next;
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
