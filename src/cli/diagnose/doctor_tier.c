/* doctor_tier.c - `dohle doctor --tier`: tries each kind of request that tiered storage makes. */
#include <errno.h>

#include "cli/diagnose/doctor.h"
#include "cli/tier/session.h"

#define PATTERN      "0123456789abcdef"
#define UPLOAD_STEPS 12 /* A part has 5 MiB, so it gets this many timeouts. */

struct probe {
    struct doctor *doctor;
    struct session *session;
    struct io_object_store *store;
    struct io_object_op *op;
    const char *key;
};

static void add_change(struct doctor_diagnosis *diagnosis, const char *change)
{
    diagnosis->changes[diagnosis->change_count++] = change;
}

static void explain(struct probe *p, const char *hop, const char *permission, int64_t error)
{
    struct doctor_diagnosis *diagnosis = &p->doctor->diagnosis;
    bool s3 = p->session->config.backend == IO_OBJECT_S3;
    const char *text = doctor_text(p->doctor, "%s", p->op->error);
    doctor_found(p->doctor, DOCTOR_FAIL, hop, text);
    if (diagnosis->cause != NULL) return;
    *diagnosis = (struct doctor_diagnosis){.hop = hop, .kind = "tier-store", .cause = text};
    if (error == -ENODEV) {
        diagnosis->kind = "tier-missing";
        add_change(diagnosis, s3 ? "create the bucket, or correct its name"
                                 : "create the directory, or mount its file system");
    } else if (error == -EACCES) {
        diagnosis->kind = "tier-access";
        if (strstr(text, "SignatureDoesNotMatch") != NULL ||
            strstr(text, "InvalidAccessKeyId") != NULL) {
            add_change(diagnosis, "correct the access key id or the secret access key");
            return;
        }
        if (s3)
            add_change(diagnosis,
                       "check the credentials, and for a private CA dohle.tier.s3.ca.location");
        add_change(diagnosis,
                   s3 ? doctor_text(p->doctor, "allow %s in the bucket or role policy", permission)
                      : "let the node's user read and write the directory");
    } else {
        add_change(
            diagnosis,
            s3 ? "check dohle.tier.s3.endpoint, dohle.tier.s3.region and the route to the store"
               : "check the file system and its free space");
    }
}

static bool succeeds(struct probe *p, const char *hop, const char *permission, int64_t timeouts)
{
    int64_t result = session_wait(p->session, timeouts * p->doctor->timeout_ms);
    if (result < 0) explain(p, hop, permission, result);
    return result >= 0;
}

static bool reads_back(struct probe *p, const char *hop, uint64_t offset, const char *success)
{
    char bytes[4];
    io_object_get(p->store, p->op, p->key, offset + 5, bytes, sizeof(bytes));
    if (!succeeds(p, hop, "s3:GetObject", 1)) return false;
    if (p->op->result == sizeof(bytes) && memcmp(bytes, &PATTERN[5], sizeof(bytes)) == 0) {
        doctor_found(p->doctor, DOCTOR_OK, hop, success);
        return true;
    }
    (void)snprintf(p->op->error, sizeof(p->op->error),
                   "the store returned other bytes than were written");
    explain(p, hop, "", -EIO);
    return false;
}

static void try_parts(struct probe *p)
{
    struct mem *mem = p->doctor->cli->mem;
    uint32_t size = io_object_part_bytes(p->store);
    void *part = mem_get(mem, size);
    struct io_object_upload *upload = part == NULL ? NULL : io_object_upload_new(p->store, p->key);
    bool fine = upload != NULL;
    for (int last = 0; fine && last <= 1; last++) {
        io_object_upload_part(upload, p->op, last ? PATTERN : part, last ? strlen(PATTERN) : size,
                              last);
        fine = succeeds(p, "multipart", "s3:PutObject", UPLOAD_STEPS);
    }
    if (upload == NULL) {
        (void)snprintf(p->op->error, sizeof(p->op->error), "out of memory");
        explain(p, "multipart", "", -ENOMEM);
    }
    io_object_upload_free(upload);
    mem_put(mem, part, size);
    if (fine) (void)reads_back(p, "multipart", size, "an object of two parts");
}

/* Opening the store has refused an endpoint with credentials in it. */
static const char *store_name(const struct session *session)
{
    if (session->config.backend != IO_OBJECT_S3) return "the store";
    const char *endpoint = io_object_endpoint(session->store.objects);
    return endpoint != NULL ? endpoint : "Amazon S3";
}

void doctor_tier(struct doctor *doctor, struct session *session)
{
    const char *prefix = session->store.format->prefix;
    struct probe p = {doctor, session, session->store.objects, &session->op,
                      doctor_text(doctor, "%sdohle-doctor-%016llx", prefix,
                                  (unsigned long long)io_random(session->store.io, IO_RANDOM_IDS))};
    doctor_begin(doctor);
    io_object_list(p.store, p.op, p.key, NULL);
    if (succeeds(&p, "list", "s3:ListBucket", 1))
        doctor_found(doctor, DOCTOR_OK, "list",
                     doctor_text(doctor, "%s answers", store_name(session)));
    else if (p.op->result != -EACCES)
        return;
    io_object_put(p.store, p.op, p.key, PATTERN, strlen(PATTERN));
    if (!succeeds(&p, "write", "s3:PutObject", 1)) return;
    doctor_found(doctor, DOCTOR_OK, "write", doctor_text(doctor, "temporary object %s", p.key));
    if (reads_back(&p, "read", 0, "a range of it")) try_parts(&p);
    io_object_delete(p.store, p.op, p.key);
    if (!succeeds(&p, "delete", "s3:DeleteObject", 1)) return;
    if (p.op->version_kept)
        doctor_found(
            doctor, DOCTOR_WARN, "delete",
            "the bucket is versioned, so retention frees no space without a lifecycle rule that expires noncurrent versions");
    else
        doctor_found(doctor, DOCTOR_OK, "delete", "the object is deleted");
}
