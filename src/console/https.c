/* https.c - the TLS listener of the web console.
 *
 * Each new connection asks the node for the current context, which is that of the console's PEM
 * file or of a broker listener. */
#include <unistd.h>

#include "console/http.h"
#include "net/transport/transport.h"

/* A page opens more connections than the listener serves at once, and needs every one of them. */
#define GRACE_MS 3000

struct search {
    const char *listener;
    struct tls_context *found;
};

static void search_shard(struct shard *shard, void *argument)
{
    struct search *search = argument;
    if (!transport_find_tls(shard, view_of_string(search->listener), &search->found))
        search->found = NULL;
}

static struct tls_context *find_in_node(void *context)
{
    struct console *console = ((const struct console_endpoint *)context)->http->console;
    struct search search = {console->options.tls_listener, NULL};
    (void)ask_shard(console, 0, search_shard, &search, NULL);
    return search.found;
}

static uint32_t connections_max(void *context)
{
    return MAX(descriptors_http_connections(descriptors_limit()) / HTTP_TLS_DESCRIPTORS, 2U);
}

bool https_start(struct console_http *http, int listen_fd, int ipv6_fd)
{
    const struct console_options *console = &http->console->options;
    struct http_server_options options = {.name = "web console",
                                          .log = console->say,
                                          .library = &http->library,
                                          .handler = http_handler_of(http, CONSOLE_TLS),
                                          .connections_max = connections_max,
                                          .find_tls = find_in_node,
                                          .grace_ms = GRACE_MS,
                                          .busy_hint = "the limit of open files sets that number"};
    if (http_server_check_library(&http->library, "dohle.console.https.listener", console->say)) {
        http->https = http_server_start(&options, listen_fd, ipv6_fd);
        return http->https != NULL;
    }
    close(listen_fd);
    if (ipv6_fd >= 0) close(ipv6_fd);
    return false;
}
