/* call.c - see call.h. */
#include "io/posix/object/call.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "sys/clock.h"

int object_fail(struct io_object_call *call, int error, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    (void)vsnprintf(call->error, sizeof(call->error), format, list);
    va_end(list);
    for (char *c = call->error; *c != '\0'; c++)
        if (*c < ' ' || *c > '~') *c = '?';
    return error;
}

int object_add_entry(struct io_object_call *call, const struct io_object_entry *entry)
{
    assert(call->entry_count < IO_OBJECT_LIST_MAX);
    if (call->entries == NULL) call->entries = calloc(IO_OBJECT_LIST_MAX, sizeof(*entry));
    char *key = call->entries == NULL ? NULL : strdup(entry->key);
    if (key == NULL) return object_fail(call, -ENOMEM, "out of memory");
    call->entries[call->entry_count] = *entry;
    call->entries[call->entry_count++].key = key;
    return 0;
}

int64_t object_now_ms(void)
{
    return clock_now_ms();
}
