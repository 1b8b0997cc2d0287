/* web_address.c - the settings of a console behind a proxy: its path, and whom it trusts. */
#include "broker/security/authorizer.h"
#include "console/web/web_call.h"
#include "text/view_text.h"

#define BASE_PATH       "dohle.console.base.path"
#define TRUSTED_PROXIES "dohle.console.trusted.proxies"

static bool is_in(struct acl_network address, struct acl_network block)
{
    uint32_t whole = block.bits / 8U;
    uint32_t rest = block.bits % 8U;
    return address.family == block.family && memcmp(address.bytes, block.bytes, whole) == 0 &&
           (rest == 0 || (uint32_t)(address.bytes[whole] ^ block.bytes[whole]) >> (8 - rest) == 0);
}

static bool is_trusted(void *context, const char *host)
{
    const struct web *web = context;
    struct acl_network address = acl_network_parse(view_of_string(host));
    struct view rest = web->trusted_proxies;
    struct view item;
    while (authorizer_next_item(&rest, ',', &item))
        if (item.size > 0 && is_in(address, acl_network_parse(item))) return true;
    return false;
}

static bool are_blocks(struct view list)
{
    struct view item;
    while (authorizer_next_item(&list, ',', &item)) {
        uint8_t family = acl_network_parse(item).family;
        if (item.size > 0 && family != ACL_IPV4 && family != ACL_IPV6) return false;
    }
    return true;
}

bool web_is_base_path(struct view path)
{
    for (uint32_t i = 0; i < path.size; i++)
        if (strchr("?#\\", path.data[i]) != NULL) return false;
    return view_in_range(path, '!', '~') && path.data[0] == '/' &&
           path.size <= CONSOLE_BASE_PATH_BYTES && !view_contains(path, "//") &&
           !view_contains(path, "/.");
}

struct view web_path_of(struct view url)
{
    uint32_t slashes = 0;
    for (uint32_t i = 0; i < url.size; i++)
        if (url.data[i] == '/' && ++slashes == 3) return view_of(url.data + i, url.size - i);
    return VIEW_EMPTY;
}

/* Only a warning, because a proxy can rewrite the path. `base_path` has no final slash. */
static void warn_about_redirect_path(struct web *web, struct view base_path)
{
    struct view path = web_path_of(web->sso.redirect_url);
    if (path.size == 0 || base_path.size == 0 ||
        view_equal(view_of(path.data, path.size - 1), base_path))
        return;
    settings_report(
        web->settings, SAY_WARN, properties_find(&web->settings->given, VIEW(BASE_PATH)),
        "single sign-on returns to another path, %.*s; set dohle.console.oidc.redirect.url to the console's address",
        VIEW_ARG(path));
}

bool web_address_configure(struct web *web, struct console_app *app)
{
    struct view path = settings_value(web->settings, BASE_PATH);
    if (path.size == 0) path = web_path_of(web->sso.redirect_url);
    if (path.size > 0 && !web_is_base_path(path)) {
        settings_fault(web->settings, BASE_PATH, "must be a path such as /kafka/");
        return false;
    }
    if (path.size > 0 && path.data[path.size - 1] == '/') path.size--;
    app->base_path = path;
    warn_about_redirect_path(web, path);
    app->is_trusted_proxy = is_trusted;
    web->trusted_proxies = settings_value(web->settings, TRUSTED_PROXIES);
    if (are_blocks(web->trusted_proxies)) return true;
    settings_fault(web->settings, TRUSTED_PROXIES,
                   "must be IP addresses or CIDR blocks, separated by commas");
    return false;
}
