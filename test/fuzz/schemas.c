/* schemas.c - a type's byte, and one or two schema texts with byte 0xff between them.
 *
 * Checked beside the sanitizers: a stored form parses and prints as itself, a schema is compatible
 * with itself, a refusal has a reason, and no memory is kept. The second text is also checked as
 * data of the first. */
#include "schemas/schemas.h"

#include "schemas/data.h"
#include "sys/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void reprint(struct mem *mem,
                    enum schemas_type type,
                    const struct schemas_schema *schema,
                    enum schemas_form form)
{
    struct schemas_error error;
    struct out first, second;
    struct schemas_schema *again = NULL;
    out_init(&first, mem);
    out_init(&second, mem);
    if (schemas_print(schema, form, &first, &error) == SCHEMAS_OK) {
        struct schemas_input input = {type, SCHEMAS_EXISTING, out_so_far(&first), NULL, 0};
        assert(schemas_parse(mem, &input, &again, &error) != SCHEMAS_INVALID);
    }
    if (again != NULL && form == SCHEMAS_STORED &&
        schemas_print(again, form, &second, &error) == SCHEMAS_OK)
        assert(view_equal(out_so_far(&first), out_so_far(&second)));
    schemas_free(again);
    out_free(&first);
    out_free(&second);
}

static enum schemas_status compare(const struct schemas_schema *old,
                                   const struct schemas_schema *new)
{
    struct schemas_reasons reasons;
    enum schemas_status status = schemas_check(
        &(struct schemas_change){old, new, SCHEMAS_BACKWARD, SCHEMAS_STRICT}, &reasons);
    assert((status == SCHEMAS_OK) == (reasons.count == 0));
    return status;
}

static struct schemas_schema *examine(struct mem *mem, enum schemas_type type, struct view text)
{
    struct schemas_input input = {type, SCHEMAS_NEW, text, NULL, 0};
    struct schemas_schema *schema = NULL;
    struct schemas_error error;
    struct uuid fingerprint;
    if (schemas_parse(mem, &input, &schema, &error) == SCHEMAS_OK) {
        reprint(mem, type, schema, SCHEMAS_STORED);
        reprint(mem, type, schema, SCHEMAS_NORMALIZED);
        assert(compare(schema, schema) != SCHEMAS_INCOMPATIBLE);
    } else {
        assert(error.message[0] != '\0');
        input.origin = SCHEMAS_EXISTING;
        if (schemas_parse(mem, &input, &schema, &error) != SCHEMAS_OK) return NULL;
    }
    for (enum schemas_form form = SCHEMAS_STORED; form <= SCHEMAS_UNORDERED; form++)
        assert(schemas_fingerprint(schema, form, &fingerprint, &error) != SCHEMAS_INVALID);
    return schema;
}

static void check_data(struct mem *mem, const struct schemas_schema *schema, struct view bytes)
{
    struct schemas_checker *checker =
        schemas_checker_new(mem, (struct schemas_checker_limits){100000, 1 << 20});
    struct schemas_data data = {.schema = schema, .payload = bytes, .indexes = VIEW("\0")};
    struct schemas_error error;
    assert(checker != NULL);
    assert(schemas_check_data(checker, &data, &error) == SCHEMAS_OK || error.message[0] != '\0');
    schemas_checker_free(checker);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct mem mem;
    memory_init(&mem, 0);
    enum schemas_type type = data[0] % 3;
    const uint8_t *end = data + size, *mark = memchr(data + 1, 0xff, size - 1);
    struct schemas_schema *old =
        examine(&mem, type, view_of(data + 1, (uint32_t)((mark != NULL ? mark : end) - data - 1)));
    struct schemas_schema *new =
        mark != NULL ? examine(&mem, type, view_of(mark + 1, (uint32_t)(end - mark - 1))) : NULL;
    if (old != NULL && mark != NULL)
        check_data(&mem, old, view_of(mark + 1, (uint32_t)(end - mark - 1)));
    if (old != NULL && new != NULL) {
        compare(old, new);
        compare(new, old);
    }
    schemas_free(old);
    schemas_free(new);
    assert(mem_used(&mem) == 0);
    return 0;
}
