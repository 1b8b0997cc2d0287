/* schemas_golden_test.c - the answers recorded from Confluent in test/golden/registry.
 *
 * With SCHEMAS_PAIRS, it checks only the verdicts in that file instead: test/ecosystem/avro_rules.
 */
#include "test/rig/schemas.h"

#include <json-c/json.h>
#include <stdio.h>

#define GOLDEN "test/golden/registry/"

typedef void line_check(struct mem *mem, struct json_object *line, int number);

static int each_line(const char *path, line_check *check)
{
    FILE *file = fopen(path, "r");
    char *text = NULL;
    size_t room = 0;
    int count = 0;
    struct mem mem;
    memory_init(&mem, 0);
    assert_non_null(file);
    while (getline(&text, &room, file) > 0) {
        struct json_object *line = json_tokener_parse(text);
        assert_non_null(line);
        check(&mem, line, ++count);
        json_object_put(line);
        assert_int_equal(mem_used(&mem), 0);
    }
    free(text);
    assert_int_equal(fclose(file), 0);
    return count;
}

static struct json_object *get(struct json_object *object, const char *name)
{
    return json_object_is_type(object, json_type_object) ? json_object_object_get(object, name)
                                                         : NULL;
}

static const char *text_of(struct json_object *object, const char *name)
{
    return json_object_get_string(get(object, name));
}

static struct schemas_input input_of(struct json_object *object, const char *name)
{
    struct schemas_input input = {.text = view_of_string(text_of(object, name))};
    assert_true(schemas_type_from_name(view_of_string(text_of(object, "schemaType")), &input.type));
    return input;
}

static void assert_guid(struct mem *mem, struct schemas_identity identity, const char *expected)
{
    struct uuid guid, parsed;
    char text[SCHEMAS_GUID_BYTES];
    assert_true(schemas_guid(mem, &identity, &guid));
    schemas_guid_format(guid, text);
    assert_string_equal(text, expected);
    assert_true(schemas_guid_parse(view_of_string(text), &parsed));
    assert_true(uuid_equal(guid, parsed));
}

static void check_form(struct mem *mem, struct json_object *line, int number)
{
    struct schemas_input input = input_of(line, "input");
    struct schemas_schema *schema = NULL;
    struct schemas_error error;
    /* Confluent refuses a comment between two fields, and accepts a duplicate field number. */
    bool comment = strstr(text_of(line, "input"), "/* d */") != NULL;
    bool duplicate = strstr(text_of(line, "input"), "int32 a=1;int32 b=1;") != NULL;
    bool valid = (get(line, "stored") != NULL || comment) && !duplicate;
    assert_int_equal(schemas_parse(mem, &input, &schema, &error),
                     valid ? SCHEMAS_OK : SCHEMAS_INVALID);
    input.origin = SCHEMAS_EXISTING;
    if (duplicate) schema = rig_parse(mem, input);
    if (get(line, "stored") != NULL) {
        rig_prints(schema, SCHEMAS_STORED, text_of(line, "stored"));
        rig_prints(schema, SCHEMAS_NORMALIZED, text_of(line, "normalized"));
        assert_guid(mem, (struct schemas_identity){.text = input_of(line, "stored").text},
                    text_of(line, "storedGuid"));
        assert_guid(mem, (struct schemas_identity){.text = input_of(line, "normalized").text},
                    text_of(line, "normalizedGuid"));
        /* The stored text is found again, also with normalize=true. */
        input.text = input_of(line, "stored").text;
        struct schemas_schema *stored = rig_parse(mem, input);
        assert_true(rig_same(schema, stored, SCHEMAS_STORED));
        assert_true(rig_same(schema, stored, SCHEMAS_NORMALIZED));
        schemas_free(stored);
    }
    schemas_free(schema);
}

static void test_forms(void **state)
{
    assert_int_equal(each_line(GOLDEN "forms.jsonl", check_form), 40);
}

/* Confluent calls these compatible, though data would be misread or refused. */
static const struct {
    const char *old_part, *new_part, *directions;
} unsound[] = {
    {"\"scale\": 2",                    "\"scale\": 4",                     "backward forward"        },
    {"timestamp-micros",                "timestamp-millis",                 "backward forward"        },
    {"int32 a = 1;",                    "oneof o { string a = 1; }",        "backward forward"        },
    {"oneof o { int32 a = 1; }",        "oneof p { string a = 1; }",        "backward forward"        },
    {"int32 a = 1;",                    "M { int64 a",                      "forward"                 },
    {"int32 a = 1;",                    "M { bool a",                       "backward"                },
    {"sint32 a",                        "sint64 a",                         "forward"                 },
    {"{ string a",                      "{ bytes a",                        "forward"                 },
    {"fixed32 a",                       "sfixed32 a",                       "backward forward"        },
    {"map<string, int32>",              "map<string, int64>",               "forward"                 },
    {"M { int32 a",                     "repeated int32 a",                 "forward"                 },
    {"optional string a",               "repeated string a",                "forward"                 },
    {"M { N a",                         "repeated N a",                     "forward"                 },
    {"optional string a",               "required string a",                "backward"                },
    {"\"then\": {\"maxLength\": 9}",    "\"then\": {\"maxLength\": 1}",     "backward backwardLenient"},
    {"\"^s_\": {\"type\": \"string\"}", "\"^s_\": {\"type\": \"integer\"}",
     "backward forward backwardLenient"                                                               },
    {"\"properties\": {}}",             "\"properties\": {}, \"required\"", "backward backwardLenient"},
};

static int differences;

static bool is_unsound(struct json_object *line, const char *direction)
{
    for (size_t i = 0; i < ARRAY_SIZE(unsound); i++)
        if (strstr(text_of(line, "old"), unsound[i].old_part) != NULL &&
            strstr(text_of(line, "new"), unsound[i].new_part) != NULL &&
            strstr(unsound[i].directions, direction) != NULL)
            return true;
    return false;
}

static void check_verdict(struct json_object *line,
                          int number,
                          const char *direction,
                          struct schemas_change change)
{
    struct schemas_reasons reasons;
    char name[32];
    if (get(line, direction) == NULL) return;
    bool recorded = json_object_get_boolean(get(line, direction));
    bool expected = recorded && !is_unsound(line, direction);
    enum schemas_status status = schemas_check(&change, &reasons);
    differences += expected != recorded;
    if (status != (expected ? SCHEMAS_OK : SCHEMAS_INCOMPATIBLE))
        fail_msg("line %d, %s: %s", number, direction,
                 reasons.count > 0 ? reasons.items[0].message : "compatible");
    (void)snprintf(name, sizeof(name), "%sReasons", direction);
    if (!recorded && get(line, name) != NULL &&
        strstr(text_of(line, name), reasons.items[reasons.count - 1].code) == NULL &&
        strstr(text_of(line, name), reasons.items[0].code) == NULL)
        fail_msg("line %d, %s: %s is not among %s", number, direction, reasons.items[0].code,
                 text_of(line, name));
}

static void check_pair(struct mem *mem, struct json_object *line, int number)
{
    struct schemas_schema *old = rig_parse(mem, input_of(line, "old")),
                          *new = rig_parse(mem, input_of(line, "new"));
    check_verdict(line, number, "backward",
                  (struct schemas_change){old, new, SCHEMAS_BACKWARD, SCHEMAS_STRICT});
    check_verdict(line, number, "forward",
                  (struct schemas_change){old, new, SCHEMAS_FORWARD, SCHEMAS_STRICT});
    check_verdict(line, number, "backwardLenient",
                  (struct schemas_change){old, new, SCHEMAS_BACKWARD, SCHEMAS_LENIENT});
    schemas_free(old);
    schemas_free(new);
}

static void test_verdicts(void **state)
{
    assert_int_equal(each_line(GOLDEN "compatibility.jsonl", check_pair), 122);
    assert_int_equal(differences, 26);
}

static void test_given_verdicts(void **state)
{
    assert_true(each_line(getenv("SCHEMAS_PAIRS"), check_pair) > 0);
}

/* Every schema that the recording registered, so that later ones can refer to it. */
static struct {
    struct json_object *responses[200];
    char *subjects[200];
    int count, texts;
} seen;

static void add_references(struct json_object *holder,
                           struct schemas_input *input,
                           struct schemas_source *sources)
{
    struct json_object *references = get(holder, "references");
    for (size_t i = 0; references != NULL && i < json_object_array_length(references); i++) {
        struct json_object *reference = json_object_array_get_idx(references, i);
        for (int j = 0; j < seen.count; j++) {
            if (strcmp(seen.subjects[j], text_of(reference, "subject")) != 0 ||
                strcmp(text_of(seen.responses[j], "version"), text_of(reference, "version")) != 0)
                continue;
            add_references(seen.responses[j], input, sources);
            sources[input->reference_count++] = (struct schemas_source){
                input_of(reference, "name").text, input_of(seen.responses[j], "schema").text};
            break;
        }
    }
    input->references = sources;
}

static void check_identity(struct mem *mem, struct json_object *response)
{
    struct schemas_reference references[4];
    struct schemas_identity identity = {input_of(response, "schema").text, references, 0,
                                        view_of_string(text_of(response, "metadata"))};
    struct json_object *list = get(response, "references");
    for (; list != NULL && identity.reference_count < json_object_array_length(list);
         identity.reference_count++) {
        struct json_object *item = json_object_array_get_idx(list, identity.reference_count);
        references[identity.reference_count] =
            (struct schemas_reference){input_of(item, "name").text, input_of(item, "subject").text,
                                       json_object_get_int(get(item, "version"))};
    }
    assert_guid(mem, identity, text_of(response, "guid"));
}

static void remember(const char *path, struct json_object *response)
{
    char *subject = strdup(strstr(path, "/subjects/") + strlen("/subjects/"));
    *strchr(subject, '/') = '\0';
    char *slash = strstr(subject, "%2F");
    if (slash != NULL) {
        *slash = '/';
        memmove(slash + 1, slash + 3, strlen(slash + 3) + 1);
    }
    seen.subjects[seen.count] = subject;
    seen.responses[seen.count++] = json_object_get(response);
}

static void check_call(struct mem *mem, struct json_object *line, int number)
{
    struct json_object *response = get(line, "response"), *body = get(line, "body");
    const char *path = text_of(line, "path");
    struct schemas_source sources[8];
    enum schemas_type type = SCHEMAS_AVRO;
    if (strstr(path, "/subjects/broken/") != NULL &&
        json_object_get_int(get(response, "error_code")) == 42201 && get(body, "schema") != NULL &&
        schemas_type_from_name(view_of_string(text_of(body, "schemaType")), &type)) {
        struct schemas_input input = input_of(body, "schema");
        struct schemas_schema *schema = NULL;
        struct schemas_error error;
        assert_int_equal(schemas_parse(mem, &input, &schema, &error), SCHEMAS_INVALID);
    }
    if (get(response, "guid") == NULL || get(response, "schema") == NULL) return;
    bool formatted = strstr(path, "format=") != NULL;
    if (!formatted && (get(body, "schema") == NULL || strstr(path, "/versions") == NULL)) return;
    struct schemas_input input = input_of(formatted ? response : body, "schema");
    enum schemas_form form =
        strstr(path, "normalize=true") != NULL ? SCHEMAS_NORMALIZED : SCHEMAS_STORED;
    if (formatted) {
        form = input.type == SCHEMAS_AVRO ? SCHEMAS_RESOLVED : SCHEMAS_SERIALIZED;
        for (int i = 0; i < seen.count; i++)
            if (strcmp(text_of(seen.responses[i], "guid"), text_of(response, "guid")) == 0)
                input = input_of(seen.responses[i], "schema");
    }
    add_references(response, &input, sources);
    struct schemas_schema *schema = rig_parse(mem, input);
    rig_prints(schema, form, text_of(response, "schema"));
    schemas_free(schema);
    seen.texts++;
    if (formatted) return;
    check_identity(mem, response);
    remember(path, response);
}

static void test_calls(void **state)
{
    each_line(GOLDEN "calls.jsonl", check_call);
    assert_true(seen.texts >= 30);
    for (int i = 0; i < seen.count; i++) {
        free(seen.subjects[i]);
        json_object_put(seen.responses[i]);
    }
}

int main(void)
{
    const struct CMUnitTest given[] = {cmocka_unit_test(test_given_verdicts)};
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_forms),
                                       cmocka_unit_test(test_verdicts),
                                       cmocka_unit_test(test_calls)};
    if (getenv("SCHEMAS_PAIRS") != NULL) return cmocka_run_group_tests(given, NULL, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
