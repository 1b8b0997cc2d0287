/* declare.c - any text as a file of declared resources, and as the value of --topic.
 *
 * Checked beside the sanitizers: an error is one line that names its source, and a complete
 * declaration finds each of its topics and schemas. */
#include "declare/support.h"
#include "sys/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The folder does not exist, so relative paths lead nowhere. */
#define SOURCE "absent/kafka.yaml"

static void validate(struct declaration *d, bool added)
{
    if (added && declaration_complete(d)) {
        declare_foreach (topic, d->topics)
            assert(declaration_find_topic(d, topic->name) == topic && topic->partitions != 0);
        declare_foreach (schema, d->schemas)
            assert(declaration_find_schema(d, schema->subject) == schema && schema->text.size > 0);
        declare_foreach (acl, d->acls)
            assert(acl->principal.size > 0 && acl->resource.size > 0 && acl->host.size > 0);
    } else {
        struct view error = view_of_string(d->error);
        bool has_source = view_skip(&error, SOURCE ":");
        assert(has_source && view_in_range(error, ' ', UINT8_MAX));
    }
    declaration_free(d);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mem mem;
    struct declaration d;
    struct view text = view_of(data, (uint32_t)size);
    memory_init(&mem, 0);
    declaration_init(&d, &mem);
    validate(&d, declare_load_text(&d, SOURCE, text));
    declaration_init(&d, &mem);
    validate(&d, declaration_add_topic(&d, SOURCE, text));
    return 0;
}
