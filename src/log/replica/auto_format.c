/* auto_format.c - see auto_format.h. */
#include "log/replica/auto_format.h"

#include "log/shard/shard.h"

bool auto_format_is_marked(const struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].auto_formatted) return true;
    return false;
}

bool auto_format_unmark(struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        if (directory->auto_formatted && directory->error == 0 &&
            !log_removal_add_file(directory, LOG_AUTO_FORMAT_NAME))
            return false;
    }
    return true;
}
