/* auto_format.c - see auto_format.h. */
#include "log/replica/auto_format.h"

#include "log/shard/shard.h"

bool auto_format_is_marked(const struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].auto_formatted || logs->directories[i].marked_new) return true;
    return false;
}

bool auto_format_unmark(struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        if (directory->error != 0) continue;
        if (directory->marked_new && !log_removal_add_file(directory, LOG_NEW_DIRECTORY_NAME))
            return false;
        if (directory->auto_formatted && !log_removal_add_file(directory, LOG_AUTO_FORMAT_NAME))
            return false;
    }
    return true;
}
