/* protected_topics.c - see protected_topics.h. */
#include "core/protected_topics.h"

#include "base/limits.h"
#include "core/config.h"

#define SET_FOR_CLUSTER "run `dohle cluster set " PROTECTED_TOPICS "=LIST`"

static bool is_prefix(struct view entry)
{
    return entry.size > 0 && entry.data[entry.size - 1] == '*';
}

bool protected_topics_include(struct view list, struct view topic)
{
    struct view rest = config_list(list);
    for (struct view entry; config_list_next(&rest, &entry);) {
        bool prefix = is_prefix(entry);
        entry.size -= prefix;
        if (view_equal(entry, prefix ? view_of(topic.data, MIN(topic.size, entry.size)) : topic))
            return true;
    }
    return false;
}

static bool is_legal(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
}

bool protected_topics_can_match(struct view entry)
{
    if (view_is(entry, ".") || view_is(entry, "..")) return false;
    entry.size -= is_prefix(entry);
    for (uint32_t i = 0; i < entry.size; i++)
        if (!is_legal(entry.data[i])) return false;
    return entry.size <= TOPIC_NAME_MAX;
}

const char *protected_topics_warning(struct view list, enum protected_topics_source source)
{
    if (list.size == 0) return NULL;
    if (source == PROTECTED_TOPICS_BROKER_FILE)
        return "has no effect on a node that is not a controller; put it in the file of every controller, or " SET_FOR_CLUSTER;
    struct view rest = config_list(list);
    for (struct view entry; config_list_next(&rest, &entry);)
        if (!protected_topics_can_match(entry)) return "an entry " PROTECTED_TOPICS_NO_MATCH;
    if (source == PROTECTED_TOPICS_ONE_NODE)
        return "has effect only while this node is the active controller; " SET_FOR_CLUSTER;
    return NULL;
}
