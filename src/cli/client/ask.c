/* ask.c - see ask.h. */
#include "cli/client/ask.h"
#include "sys/host_port.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "sys/platform/platform.h"

#define ASK_DATA_DIR "dohle-data"
#define ASK_READ     16384
#define ASK_BODY_MAX (64u * 1024u * 1024u)

static bool target_socket(const char *data, struct ask_target *out)
{
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    int size = snprintf(local.sun_path, sizeof(local.sun_path), "%s/dohle.sock", data);
    memcpy(&out->address, &local, sizeof(local));
    out->size = sizeof(local);
    return size < (int)sizeof(local.sun_path);
}

/* The image's entry point keeps a link to the log directory. `path` is room for the result. */
static const char *default_directory(char path[static PATH_MAX])
{
    const char *usual = getenv("DOHLE_SOCKET_DIR");
    const char *root = getenv("DOHLE_CONTAINER_ROOT");
    if (usual != NULL && *usual != '\0') return usual;
    (void)snprintf(path, PATH_MAX, "%s/opt/kafka/dohle-data", root != NULL ? root : "");
    return access(ASK_DATA_DIR, F_OK) != 0 && readlink(path, &(char){0}, 1) > 0 ? path
                                                                                : ASK_DATA_DIR;
}

bool ask_default(struct ask_target *out)
{
    char path[PATH_MAX];
    *out = (struct ask_target){.size = 0};
    return target_socket(default_directory(path), out);
}

enum cli_exit ask_where(struct cli *cli, struct ask_target *out)
{
    const char *http = cli_value(cli, "http"), *data = cli_value(cli, "data");
    char path[PATH_MAX];
    if (data == NULL) data = default_directory(path);
    *out = (struct ask_target){.size = 0};
    if (http != NULL && host_port_address(http, &out->address, &out->size) < 1)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--http takes ADDRESS:PORT, not \"%s\"",
                                       http);
    if (http == NULL && !target_socket(data, out))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "the path of the data directory is too long");
    (void)snprintf(out->text, sizeof(out->text), "%s",
                   http != NULL ? http : ((const struct sockaddr_un *)&out->address)->sun_path);
    return CLI_OK;
}

/* Everything the server sends. 0 or -errno. */
static int talk(const struct ask_target *target, const char *path, struct out *reply)
{
    const struct timeval limit = {ASK_LIMIT_S, 0};
    char piece[ASK_READ];
    int size = snprintf(piece, sizeof(piece), "GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n", path);
    assert(size < (int)sizeof(piece));
    int fd = platform_socket(target->address.ss_family, SOCK_STREAM, PLATFORM_BLOCKING);
    if (fd < 0) return -errno;
    platform_keep_alive(fd);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    ssize_t got = -1;
    /* A server may answer and close before the request has arrived. */
    if (connect(fd, (const struct sockaddr *)&target->address, target->size) == 0 &&
        (send(fd, piece, (size_t)size, MSG_NOSIGNAL) == size || errno == EPIPE))
        while (reply->size_bytes < ASK_BODY_MAX && (got = recv(fd, piece, sizeof(piece), 0)) > 0)
            out_bytes(reply, piece, (size_t)got);
    int result = got >= 0 ? 0 : errno == EAGAIN ? -ETIMEDOUT : -errno;
    if (result == 0 || result == -ECONNRESET)
        result = reply->size_bytes > 0 || reply->failed ? 0 : -ECONNRESET;
    close(fd);
    return result;
}

int ask_get(const struct ask_target *target, const char *path, struct out *body)
{
    struct out reply;
    out_init(&reply, body->mem);
    int result = talk(target, path, &reply);
    out_char(&reply, '\0');
    if (result == 0 && reply.failed) result = -ENOMEM;
    const char *text = result == 0 ? strstr(reply.text, "\r\n\r\n") : NULL;
    if (result == 0 && (text == NULL || strncmp(reply.text, "HTTP/1.", 7) != 0)) result = -EPROTO;
    if (result == 0) {
        result = (int)strtol(reply.text + 8, NULL, 10);
        out_bytes(body, text + 4, reply.size_bytes - 1 - (size_t)(text + 4 - reply.text));
    }
    out_free(&reply);
    return result;
}
