/* settings_authorizer.c - validates the settings of the authorizer. */
#include "broker/security/authorizer.h"
#include "broker/settings/settings.h"

static bool is_listener(const struct settings *settings, struct view name)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (view_is(name, settings->listeners[i].name)) return true;
    return false;
}

/* Kafka's authorizers of ZooKeeper mode have the rules and settings of AUTHORIZER_CLASS. */
static bool is_built_in(struct view class_name)
{
    return view_is(class_name, AUTHORIZER_CLASS) ||
           view_is(class_name, "kafka.security.authorizer.AclAuthorizer") ||
           view_is(class_name, "kafka.security.auth.SimpleAclAuthorizer");
}

static void warn_if_given(struct settings *settings, struct view name)
{
    const struct property *property = properties_find(&settings->given, name);
    if (property != NULL)
        settings_report(settings, SAY_WARN, property,
                        "has no effect without authorizer.class.name; every request is allowed");
}

void settings_check_authorizer(struct settings *settings)
{
    struct view rest = settings_given(settings, VIEW("early.start.listeners")), item, type, name;
    while (authorizer_next_item(&rest, ',', &item))
        if (!is_listener(settings, item))
            settings_fault(settings, "early.start.listeners",
                           "each item must be a name from listeners, in upper case");

    rest = settings_given(settings, VIEW("authorizer.class.name"));
    if (!authorizer_next_item(&rest, '\n', &item)) {
        warn_if_given(settings, VIEW("super.users"));
        warn_if_given(settings, VIEW("allow.everyone.if.no.acl.found"));
        warn_if_given(settings, VIEW(ACL_GROUPS_CONFIG));
        return;
    }
    if (!is_built_in(item))
        settings_fault(
            settings, "authorizer.class.name",
            "Java plugins are not supported, so no ACL would be enforced; use " AUTHORIZER_CLASS);

    rest = settings_given(settings, VIEW("super.users"));
    while (authorizer_next_item(&rest, ';', &item))
        if (!acl_split(item, &type, &name))
            settings_fault(
                settings, "super.users",
                "must be principals separated by semicolons, such as User:admin;User:broker");
        else if (view_is(type, "Group"))
            settings_report(
                settings, SAY_WARN, properties_find(&settings->given, VIEW("super.users")),
                "an entry for a group matches no client; give the group its permissions with `dohle acl add`");
        else if (!view_is(type, "User") || memmem(name.data, name.size, "User:", 5) != NULL)
            settings_report(
                settings, SAY_WARN, properties_find(&settings->given, VIEW("super.users")),
                "an entry probably matches no client; write User:NAME without quotes, and separate entries with semicolons");
}
