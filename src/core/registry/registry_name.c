/* registry_name.c - see registry_name.h. */
#include "core/registry/registry_name.h"

#include "core/join.h"

static bool starts_with(struct view text, struct view prefix)
{
    return text.size >= prefix.size &&
           (prefix.size == 0 || memcmp(text.data, prefix.data, prefix.size) == 0);
}

struct registry_name registry_name_split(struct view subject)
{
    if (!starts_with(subject, VIEW(":.")) && !starts_with(subject, VIEW(":*:")))
        return (struct registry_name){REGISTRY_DEFAULT_CONTEXT, subject.null ? VIEW("") : subject};
    uint32_t end = 1;
    while (end < subject.size && subject.data[end] != ':')
        end++;
    uint32_t local = MIN(end + 1, subject.size);
    return (struct registry_name){view_of(subject.data + 1, end - 1),
                                  view_of(subject.data + local, subject.size - local)};
}

struct view registry_name_join(struct arena *arena, struct registry_name name)
{
    if (view_equal(name.context, REGISTRY_DEFAULT_CONTEXT)) return name.local;
    return JOIN(arena, VIEW(":"), name.context, VIEW(":"), name.local);
}

struct registry_name registry_name_resolve(struct view context, struct view subject)
{
    if (starts_with(subject, VIEW(":.")) || starts_with(subject, VIEW(":*:")))
        return registry_name_split(subject);
    return (struct registry_name){context, subject.null ? VIEW("") : subject};
}

bool registry_name_equal(struct registry_name a, struct registry_name b)
{
    return view_equal(a.local, b.local) && view_equal(a.context, b.context);
}

bool registry_name_has_prefix(struct view subject, struct registry_name prefix)
{
    struct registry_name name = registry_name_split(subject);
    return (view_equal(prefix.context, REGISTRY_ANY_CONTEXT) ||
            view_equal(prefix.context, name.context)) &&
           starts_with(name.local, prefix.local);
}

struct view registry_name_topic(struct view subject)
{
    const struct view suffixes[] = {VIEW("-key"), VIEW("-value")};
    struct view local = registry_name_split(subject).local;
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        if (local.size <= suffixes[i].size) continue;
        uint32_t size = local.size - suffixes[i].size;
        if (view_equal(view_of(local.data + size, suffixes[i].size), suffixes[i]))
            return view_of(local.data, size);
    }
    return local;
}
