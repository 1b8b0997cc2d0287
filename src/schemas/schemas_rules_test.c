/* schemas_rules_test.c - forms, refusals and verdicts beyond the recording.
 *
 * In Avro and JSON Schema texts, an apostrophe stands for a double quote. */
#include "test/rig/schemas.h"

#include <stdio.h>
#include <unistd.h>

#include "schemas/proto_builtin.h"

#define RECORD(fields) "{'type':'record','name':'R','fields':[" fields "]}"
#define FIELD(type)    RECORD("{'name':'a','type':" type "}")
#define P3             "syntax = \"proto3\";\n"
#define D2020          "'$schema':'https://json-schema.org/draft/2020-12/schema',"
#define SITE "{'type':'record','name':'Site','namespace':'p','fields':[{'name':'x','type':'int'}]}"

static struct mem mem;
static char *texts[4096];
static size_t text_count;

static int set_up(void **state)
{
    memory_init(&mem, 0);
    return 0;
}

static int tear_down(void **state)
{
    while (text_count > 0)
        free(texts[--text_count]);
    return mem_used(&mem) != 0;
}

static const char *quoted(enum schemas_type type, const char *text)
{
    if (type == SCHEMAS_PROTOBUF) return text;
    char *copy = texts[text_count++] = strdup(text);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    return copy;
}

static struct schemas_input input_of(enum schemas_type type, const char *text)
{
    return (struct schemas_input){.type = type, .text = view_of_string(quoted(type, text))};
}

static struct schemas_schema *parse(enum schemas_type type, const char *text)
{
    return rig_parse(&mem, input_of(type, text));
}

static struct schemas_schema *parse_with(enum schemas_type type,
                                         const char *text,
                                         const char *name,
                                         const char *reference)
{
    struct schemas_source source = {view_of_string(name), input_of(type, reference).text};
    return rig_parse(
        &mem, (struct schemas_input){type, SCHEMAS_NEW, input_of(type, text).text, &source, 1});
}

static void prints(enum schemas_type type,
                   const char *text,
                   enum schemas_form form,
                   const char *expected)
{
    struct schemas_schema *schema = parse(type, text);
    rig_prints(schema, form, quoted(type, expected));
    schemas_free(schema);
}

static void refuses(enum schemas_type type, const char *text, const char *words)
{
    struct schemas_input input = input_of(type, text);
    struct schemas_schema *schema = NULL;
    struct schemas_error error;
    if (schemas_parse(&mem, &input, &schema, &error) != SCHEMAS_INVALID ||
        strstr(error.message, words) == NULL)
        fail_msg("%s: %s", text, error.message);
}

/* Frees both. `words` is NULL for compatible, or else part of some reason. */
static void judge(struct schemas_schema *old, struct schemas_schema *new, const char *words)
{
    struct schemas_reasons reasons;
    enum schemas_status status = schemas_check(
        &(struct schemas_change){old, new, SCHEMAS_BACKWARD, SCHEMAS_STRICT}, &reasons);
    bool found = words == NULL && status == SCHEMAS_OK;
    for (uint32_t i = 0; words != NULL && status == SCHEMAS_INCOMPATIBLE && i < reasons.count; i++)
        found |= strstr(reasons.items[i].message, words) != NULL;
    if (!found)
        fail_msg("%s: %s", rig_print(new, SCHEMAS_STORED),
                 reasons.count > 0 ? reasons.items[reasons.count - 1].message : "compatible");
    /* Forward is the same question with the schemas exchanged. */
    assert_int_equal(
        schemas_check(&(struct schemas_change){new, old, SCHEMAS_FORWARD, SCHEMAS_STRICT},
                      &reasons),
        status);
    schemas_free(old);
    schemas_free(new);
}

static void verdict(enum schemas_type type, const char *old, const char *new, const char *words)
{
    judge(parse(type, old), parse(type, new), words);
}

static void same(struct schemas_schema *a,
                 struct schemas_schema *b,
                 enum schemas_form form,
                 bool expected)
{
    assert_int_equal(rig_same(a, b, form), expected);
    schemas_free(a);
    schemas_free(b);
}

static void test_avro_forms(void **state)
{
    prints(
        SCHEMAS_AVRO,
        "{'type':'int','x':[1e7,1e-4,0.001,123456.5,-0.0,-0,1e999,4.9e-324,99999999999999999999,'\\u0000\\u001f\\ud83d\\ude00']}",
        SCHEMAS_STORED,
        "{'type':'int','x':[1.0E7,1.0E-4,0.001,123456.5,-0.0,0,'Infinity',4.9E-324,99999999999999999999,'\\u0000\\u001F\xf0\x9f\x98\x80']}");
    prints(SCHEMAS_AVRO, "\xef\xbb\xbf'int'\r\n", SCHEMAS_STORED, "'int'");
    prints(SCHEMAS_AVRO, "{'type':'string','doc':'d'} // c", SCHEMAS_STORED, "'string'");
    prints(
        SCHEMAS_AVRO,
        "{'type':'record','name':'a.R','fields':[{'name':'f','type':{'type':'fixed','name':'F','namespace':'','size':1}},{'name':'g','type':'F'}]}",
        SCHEMAS_STORED,
        "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':{'type':'fixed','name':'F','namespace':'','size':1}},{'name':'g','type':'F'}]}");
    prints(
        SCHEMAS_AVRO,
        RECORD("{'name':'a','type':'F'},{'name':'b','type':{'type':'fixed','name':'F','size':1}}"),
        SCHEMAS_STORED,
        RECORD("{'name':'a','type':{'type':'fixed','name':'F','size':1}},{'name':'b','type':'F'}"));
    prints(SCHEMAS_AVRO, FIELD("'double','default':'NaN'"), SCHEMAS_STORED,
           FIELD("'double','default':'NaN'"));
    prints(SCHEMAS_AVRO, FIELD("'double','default':'2'"), SCHEMAS_STORED,
           FIELD("'double','default':2.0"));
    prints(SCHEMAS_AVRO,
           FIELD("{'type':'map','values':'float'},'default':{'b':1,'a':3.14159265358}"),
           SCHEMAS_NORMALIZED,
           FIELD("{'type':'map','values':'float'},'default':{'a':3.1415927,'b':1.0}"));
}

static void test_avro_refusals(void **state)
{
    refuses(SCHEMAS_AVRO, "{\n'type' 'int'}", "line 2, column 8");
    refuses(SCHEMAS_AVRO, "'int' 'int'", "text after the value");
    refuses(SCHEMAS_AVRO, "'\xff'", "UTF-8");
    refuses(SCHEMAS_AVRO, FIELD("'a\\u001b\\u009b'"),
            "#/fields/0/type: the type 'a?\?\?' is unknown");
    refuses(SCHEMAS_AVRO, FIELD("'int','default':2147483648"), "default of the field 'a'");
    refuses(SCHEMAS_AVRO, FIELD("['null','int'],'default':'x'"), "default of the field 'a'");
    refuses(SCHEMAS_AVRO, FIELD(RECORD("")), "defined twice");
    refuses(SCHEMAS_AVRO, FIELD("'int'},{'name':'a','type':'int'"), "occurs twice");
    refuses(SCHEMAS_AVRO, "['int',{'type':'int','logicalType':'date'}]", "occurs twice");
    refuses(SCHEMAS_AVRO, "[['int']]", "cannot contain a union");
    refuses(SCHEMAS_AVRO, "{'type':'enum','name':'E','symbols':['A'],'default':'B'}",
            "one of the symbols");
    refuses(SCHEMAS_AVRO, "{'type':'fixed','name':'a-b.F','size':1}", "'a-b' is not a valid name");
    refuses(SCHEMAS_AVRO, "{'type':'fixed','name':'F','size':-1}", "size");
    refuses(SCHEMAS_AVRO, "{'type':'array'}", "\"items\" is missing");
    struct schemas_input stored =
        input_of(SCHEMAS_AVRO, RECORD("{'name':'a-b','type':'int','default':'x'}"));
    stored.origin = SCHEMAS_EXISTING;
    schemas_free(rig_parse(&mem, stored));
}

static void test_avro_verdicts(void **state)
{
    verdict(SCHEMAS_AVRO, FIELD("['null'," SITE "]"),
            FIELD("['null',{'type':'record','name':'Site','fields':[{'name':'y','type':'int'}]}]"),
            "R.a.y: the field 'y' was added without a default; give it a default");
    verdict(SCHEMAS_AVRO, FIELD("{'type':'long','logicalType':'timestamp-millis'}"),
            FIELD("{'type':'long','logicalType':'local-timestamp-millis'}"), NULL);
    verdict(SCHEMAS_AVRO, FIELD("{'type':'bytes','logicalType':'decimal','precision':4}"),
            FIELD("{'type':'bytes','logicalType':'decimal','precision':9,'scale':0}"), NULL);
    /* Inside the failing branch n.A, B seems to read B. The field b must not rely on that. */
    verdict(
        SCHEMAS_AVRO,
        RECORD(
            "{'name':'a','type':{'type':'record','name':'n.A','fields':[{'name':'b','type':{'type':'record','name':'B','fields':[{'name':'a','type':['null','A']}]}},"
            "{'name':'x','type':'string'}]}},{'name':'b','type':'n.B'}"),
        RECORD(
            "{'name':'a','type':[{'type':'record','name':'n.A','fields':[{'name':'b','type':{'type':'record','name':'B','fields':[{'name':'a','type':['null','A']}]}},"
            "{'name':'x','type':'int'}]},{'type':'record','name':'m.A','fields':[]}]},{'name':'b','type':'n.B'}"),
        "R.b.a: no branch");
}

#define ENUM(name, more)       "{'type':'enum','name':'" name "','symbols':['A']" more "}"
#define NAMED(name, fields)    "{'type':'record','name':'" name "','fields':[" fields "]}"
#define INT(name, more)        "{'name':'" name "','type':'int'" more "}"
#define ALIAS(name)            ",'aliases':['" name "']"
#define LOGICAL(type, logical) "{'type':'" type "','logicalType':'" logical "'}"

/* test/ecosystem/schema_readers compares these rules with the library itself. */
static void test_avro_verdicts_of_the_java_reader(void **state)
{
    /* clang-format off */
    static const char *const rows[][3] = {
        {RECORD(INT("a", "")), RECORD(INT("b", ALIAS("a"))), NULL},
        {RECORD(INT("a", "")), RECORD(INT("b", ALIAS("a")) "," INT("a", ",'default':0")), NULL},
        {RECORD(INT("a", "")), RECORD(INT("b", ALIAS("a")) "," INT("a", "")), "no value for 'a'"},
        {RECORD(INT("a", "")), RECORD(INT("b", ALIAS("a")) "," INT("c", ALIAS("a"))), "no value for 'b'"},
        {RECORD(INT("a", "")), RECORD(INT("b", ",'default':0" ALIAS("a")) "," INT("c", ALIAS("a"))), NULL},
        {RECORD(INT("a", "") "," INT("b", "")), RECORD(INT("b", ALIAS("a"))), "two fields the name 'b'"},
        {RECORD(INT("a", "")), RECORD(INT("b", ",'default':0" ALIAS("a")) "," INT("c", ",'default':0" ALIAS("b"))),
         "fills another field with the value of 'a'"},
        {NAMED("m.R", INT("a", "")), NAMED("n.R", INT("b", ",'default':0" ALIAS("a"))), "loses the value of 'a'"},
        {NAMED("m.R", INT("a", "")), NAMED("n.R", INT("a", "") "," INT("b", ",'default':0" ALIAS("a"))), NULL},
        {FIELD(NAMED("S", INT("a", "")) ",'default':{'a':1}"), FIELD(NAMED("S", INT("b", ALIAS("a")))),
         "a part of the default of the field 'a'"},
        {RECORD(""), FIELD("[" ENUM("E", "") ",'null'],'default':null"), "cannot use the default"},
        {RECORD(""), FIELD("['R','null'],'default':null"), "cannot use the default"},
        {RECORD(""), FIELD("['int','null'],'default':null"), NULL},
        {"['null'," ENUM("m.E", "") "]", "['null'," ENUM("n.E", ALIAS("m.E")) "]", NULL},
        {"['null'," ENUM("m.E", "") "]", "['null'," ENUM("n.E", "") "]", NULL},
        {ENUM("m.E", ""), "['null'," ENUM("n.E", "") "]", "finds no branch"},
        {"[" ENUM("E", "") "," ENUM("F", "") "]", ENUM("F", ALIAS("E")), "two branches of a union the name 'F'"},
        {ENUM("E", ""), "[" ENUM("F", ALIAS("E")) "," ENUM("G", ALIAS("E")) "]", NULL},
        {FIELD(ENUM("E", "")), RECORD("{'name':'a','type':" ENUM("E", "") "},{'name':'b','default':'A','type':" ENUM("F", ALIAS("E")) "}"),
         "does not fit"},
        {LOGICAL("int", "time-millis"), "[" LOGICAL("int", "date") ",'long']", "would misread"},
        {LOGICAL("int", "time-millis"), LOGICAL("long", "timestamp-millis"), "would misread"},
        {LOGICAL("int", "time-millis"), LOGICAL("int", "timestamp-millis"), NULL},
    };
    /* clang-format on */
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        verdict(SCHEMAS_AVRO, rows[i][0], rows[i][1], rows[i][2]);
    const char *reuses = RECORD(INT("a", "") "," INT("b", ALIAS("a")));
    verdict(SCHEMAS_AVRO, reuses, reuses, NULL);
    judge(parse_with(SCHEMAS_AVRO, FIELD("'S'"), "S", NAMED("S", INT("a", ""))),
          parse_with(SCHEMAS_AVRO, FIELD("'S'"), "S", NAMED("S", INT("b", ALIAS("c")))),
          "without a default");
}

static void test_lookups(void **state)
{
    const char *plain =
        "{'type':'record','name':'R','fields':[{'name':'a','type':'int','z':1,'b':{'y':1,'x':2}}]}";
    const char *sorted =
        "{'fields':[{'b':{'x':2,'y':1},'name':'a','type':'int','z':1}],'name':'R','type':'record'}";
    same(parse(SCHEMAS_AVRO, plain), parse(SCHEMAS_AVRO, sorted), SCHEMAS_STORED, false);
    same(parse(SCHEMAS_AVRO, plain), parse(SCHEMAS_AVRO, sorted), SCHEMAS_UNORDERED, true);
    same(parse(SCHEMAS_AVRO, FIELD("{'type':'string'}")), parse(SCHEMAS_AVRO, FIELD("'string'")),
         SCHEMAS_STORED, true);
    same(parse(SCHEMAS_AVRO, FIELD(SITE)),
         parse_with(SCHEMAS_AVRO, FIELD("'p.Site'"), "p.Site", SITE), SCHEMAS_UNORDERED, true);
    same(parse(SCHEMAS_JSON, "{'b':1,'a':2}"), parse(SCHEMAS_JSON, "{'a':2,'b':1}"),
         SCHEMAS_UNORDERED, true);
    same(parse(SCHEMAS_JSON, "{'type':'string','a':1}"),
         parse(SCHEMAS_AVRO, "{'type':'string','a':1}"), SCHEMAS_STORED, false);
}

static void test_json_forms(void **state)
{
    prints(SCHEMAS_JSON, "{'x':[0.0000001,0.000001,1.0e2,100e-2,0e5,-0.0,12.5E+3,1e-999999999]}",
           SCHEMAS_STORED, "{'x':[1E-7,0.000001,1.0E+2,1.00,0E+5,0.0,1.25E+4,1E-999999999]}");
    prints(SCHEMAS_JSON, "{'b':1,'a':2,'b':3,'c':4,'b':5}", SCHEMAS_STORED, "{'b':5,'a':2,'c':4}");
    prints(SCHEMAS_JSON, "{'\\uffff':1,'\\ud800\\udc00':2}", SCHEMAS_NORMALIZED,
           "{'\xf0\x90\x80\x80':2,'\xef\xbf\xbf':1}");
    refuses(SCHEMAS_JSON, "{'properties':{'a':{'type':'text'}}}",
            "#/properties/a/type: it must be null, boolean");
    refuses(SCHEMAS_JSON, "{'required':true}", "an array of strings");
    refuses(SCHEMAS_JSON, "{'exclusiveMinimum':true}", "a number");
    refuses(SCHEMAS_JSON, "{'patternProperties':{'[z-a]':{}}}", "backwards");
    refuses(SCHEMAS_JSON, "{'pattern':'*a'}", "follows nothing");
    refuses(SCHEMAS_JSON, "{'$ref':'https://example.invalid/a.json'}", "nothing is fetched");
    refuses(SCHEMAS_JSON, "{'$ref':'#'}", "circle");
    schemas_free(
        parse(SCHEMAS_JSON, "{'pattern':'^[\\\\x7f-\\\\xff\\\\w-.a-]+?\\\\(*(?<!x)\\\\1$'}"));
}

static void test_json_references(void **state)
{
    static const char *const strings[] = {
        "{'$ref':'#/definitions/a~1b%20c','definitions':{'a/b c':{'type':'string'}},'type':'integer'}",
        "{'$ref':'#x','definitions':{'a':{'$id':'#x','type':'string'}}}",
        "{" D2020
        "'$ref':'#x','$defs':{'a':{'$anchor':'x','$ref':'#/$defs/b/0'},'b':[{'type':'string'}]}}",
        "{'$id':'http://h/a/b.json','allOf':[{'$ref':'../c/./d.json'}],'definitions':{'d':{'$id':'/c/d.json','type':'string'}}}",
    };
    for (size_t i = 0; i < ARRAY_SIZE(strings); i++) {
        verdict(SCHEMAS_JSON, "{'type':'string'}", strings[i], NULL);
        verdict(SCHEMAS_JSON, "{'type':'integer'}", strings[i], "keep the type");
    }
    const char *user = "{'$id':'http://h/u.json','items':{'$ref':'t.json#/definitions/t'}}";
    judge(parse_with(SCHEMAS_JSON, user, "t.json", "{'definitions':{'t':{'maximum':2}}}"),
          parse_with(SCHEMAS_JSON, user, "http://h/t.json", "{'definitions':{'t':{'maximum':1}}}"),
          "#/items: \"maximum\"");
}

static void test_json_verdicts(void **state)
{
    static const char *const cases[][3] = {
        {"{'type':'object'}",                                 "{'properties':{'b':{'type':'string'}}}",
         "#/properties/b: the property 'b' was added to an open object"                                                                   },
        {"{'type':'object'}",                                 "{'properties':{'b':{'type':'string'}}}",
         "\"additionalProperties\": false"                                                                                                },
        {"{'type':'object'}",                                 "{'properties':{'b':{'type':'string'}},'required':['b']}",
         "requires the property 'b'"                                                                                                      },
        {"{'maximum':9007199254740993}",                      "{'maximum':9007199254740992}",                            "\"maximum\""    },
        {"{'minimum':-1e999999999}",                          "{'minimum':-10e999999999}",                               NULL             },
        {"{'minimum':-5}",                                    "{'minimum':5}",                                           "\"minimum\""    },
        {"{'maximum':5}",                                     "{'maximum':-5}",                                          "\"maximum\""    },
        {"{'multipleOf':0.3}",                                "{'multipleOf':0.1}",                                      NULL             },
        {"{'multipleOf':1e999999999}",                        "{'multipleOf':3}",                                        "multipleOf"     },
        {"{'enum':[1.0,{'a':1,'b':2}]}",                      "{'enum':[{'b':2,'a':1},'x',1]}",                          NULL             },
        {"{'enum':['a','b']}",                                "{'enum':['a']}",                                          "value 2 ('b')"  },
        {"{'anyOf':[{'type':'integer'},{'type':'number'}]}",
         "{'anyOf':[{'type':'number'},{'type':'integer'}]}",                                                             NULL             },
        {"{'type':['string','null']}",                        "{'type':['null','string'],'maxLength':1}",                "maxLength"      },
        {"{'if':{'const':1},'then':{'minimum':1}}",           "{'if':{'const':2},'then':{'minimum':1}}",
         "\"if\" has changed"                                                                                                             },
        {"{'if':{'const':1},'then':{'minimum':1}}",           "{'if':{'const':1},'then':{'minimum':0}}",
         NULL                                                                                                                             },
        {"{'type':'object'}",                                 "{'propertyNames':{'maxLength':3}}",                       "#/propertyNames"},
        {"{'type':'array'}",                                  "{'contains':{}}",                                         "contains"       },
        {"{'dependencies':{'a':['b']}}",                      "{" D2020 "'dependentRequired':{'a':['b']}}",              NULL             },
        {"{'dependencies':{'a':['b']}}",                      "{" D2020 "'dependentRequired':{'a':['b','c']}}",
         "demands more"                                                                                                                   },
        {"{'items':[{'const':1}],'additionalItems':false}",
         "{" D2020 "'prefixItems':[{'const':1},{'const':2}],'items':false}",                                             NULL             },
        {"{" D2020 "'unevaluatedProperties':false}",
         "{" D2020 "'unevaluatedProperties':false,'properties':{'a':{'const':1}}}",                                      NULL             },
        {"{'patternProperties':{'_n$':{'type':'number'}}}",
         "{'properties':{'a_n':{'type':'integer'}}}",                                                                    "only integers"  },
        {"{'patternProperties':{'(?=a)':{'type':'number'}}}",
         "{'properties':{'a':{'type':'integer'}}}",                                                                      "cannot tell"    },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        verdict(SCHEMAS_JSON, cases[i][0], cases[i][1], cases[i][2]);
}

static const char wide_proto[] =
    "syntax='proto2';package a.b;import public 'google/protobuf/descriptor.proto';import 'google/type/color.proto';"
    "option(o).x.y=0x10;option go_package='x' \"y\\n\";option(o).z=1.50;"
    "service S{option deprecated=true;rpc R(M)returns(stream .a.b.M){}}"
    "extend google.protobuf.FileOptions{optional M o=5000;}"
    "message M{enum E{option allow_alias=true;reserved 5 to max;B=1[deprecated=true];A=-1;}"
    "extensions 300,100 to 200;repeated group G=3{required int32 i=1;}option(m)={a:1 b{c:X}a:2;d:[]};"
    "extend M{optional google.type.Color c=100;}optional E e=2[default=B,(k)='v'];map<int32,M> some_map=1;}";

static void test_proto_forms(void **state)
{
    prints(
        SCHEMAS_PROTOBUF, wide_proto, SCHEMAS_STORED,
        "syntax = \"proto2\";\npackage a.b;\n\nimport \"google/type/color.proto\";\n"
        "import public \"google/protobuf/descriptor.proto\";\n\n"
        "option (o).x.y = 0x10;\noption go_package = \"xy\\n\";\noption (o).z = 1.50;\n\n"
        "message M {\n  option (m) = {\n    a: [\n      1,\n      2\n    ],\n    b: {\n      c: X\n    },\n"
        "    d: [\n    ]\n  };\n\n  optional E e = 2 [\n    (k) = \"v\",\n    default = B\n  ];\n"
        "  map<int32, M> some_map = 1;\n\n  repeated group G = 3 {\n    required int32 i = 1;\n  }\n\n"
        "  extensions 300, 100 to 200;\n\n  extend M {\n    optional google.type.Color c = 100;\n  }\n\n"
        "  enum E {\n    reserved 5 to max;\n    option allow_alias = true;\n"
        "    B = 1 [deprecated = true];\n    A = -1;\n  }\n}\n\n"
        "extend google.protobuf.FileOptions {\n  optional M o = 5000;\n}\n\n"
        "service S {\n  option deprecated = true;\n\n  rpc R (M) returns (stream .a.b.M);\n}\n");
    struct schemas_schema *schema = parse(SCHEMAS_PROTOBUF, wide_proto);
    char *normalized = rig_print(schema, SCHEMAS_NORMALIZED);
    assert_non_null(
        strstr(normalized,
               "option (a.b.o) = {\n  x: {\n    y: 16\n  },\n  z: 1.5\n};\noption go_package"));
    assert_non_null(strstr(normalized, "  extensions 100 to 200;\n  extensions 300;\n"));
    same(schema, parse(SCHEMAS_PROTOBUF, normalized), SCHEMAS_NORMALIZED, true);
    free(normalized);
}

static void test_proto_descriptors(void **state)
{
    const char *source = P3
        "package p; import \"confluent/meta.proto\"; option optimize_for = CODE_SIZE; option java_package = \"j\";"
        "message M { reserved 7 to 9, 20; reserved \"r\"; map<string, M> m = 1; optional E e = 2;"
        "oneof o { int64 i = 3 [jstype = JS_STRING, json_name = \"I\"]; }"
        "bytes b = 4 [(confluent.field_meta) = {doc: \"d\", params: {key: \"k\", value: \"v\"}, tags: [\"a\", \"b\"]}]; }"
        "enum E { reserved 3; Z = 0; N = -1; } service S { rpc R (stream M) returns (M) { option idempotency_level = IDEMPOTENT; } }";
    struct schemas_schema *schema = parse(SCHEMAS_PROTOBUF, source);
    char *descriptor = rig_print(schema, SCHEMAS_SERIALIZED);
    same(schema, parse(SCHEMAS_PROTOBUF, descriptor), SCHEMAS_NORMALIZED, true);
    descriptor[strlen(descriptor) / 8 * 4] = '\0';
    refuses(SCHEMAS_PROTOBUF, descriptor, "truncated");
    free(descriptor);
    refuses(SCHEMAS_PROTOBUF,
            "IgUKA0F7fQ==", "a name is missing or invalid"); /* A message "A{}". */
}

static void test_proto_refusals(void **state)
{
    refuses(SCHEMAS_PROTOBUF, P3 "message M {\nint32 a = 1 }",
            "line 3: expected ';', but found '}'");
    refuses(SCHEMAS_PROTOBUF, P3 "message M { int32 a = 1; oneof o { int32 b = 1; } }",
            "M.b: the number 1 is used twice");
    refuses(SCHEMAS_PROTOBUF, P3 "message M { int32 a = 0; }", "use a number");
    refuses(SCHEMAS_PROTOBUF, P3 "message M { required int32 a = 1; }", "no required");
    refuses(SCHEMAS_PROTOBUF, P3 "message M { map<float, M> a = 1; }", "key of a map");
    refuses(SCHEMAS_PROTOBUF, P3 "message M {} enum M { A = 0; }", "defined twice");
    refuses(SCHEMAS_PROTOBUF, "; // c", "empty");
    refuses(SCHEMAS_PROTOBUF, P3 "enum E {}", "at least one");
    refuses(SCHEMAS_PROTOBUF, "message M { int32 a = 1; }", "proto2 needs");
    refuses(SCHEMAS_PROTOBUF, "option a = \"b\\", "does not end");
}

/* The imported file exists and defines the type, but only a reference counts. */
static void test_proto_import_without_reference(void **state)
{
    static const char imported[] = P3 "message T { int32 x = 1; }";
    char path[] = "/tmp/dohle-import-XXXXXX";
    char unused[256];
    char used[256];
    int fd = mkstemp(path);
    assert_int_equal(write(fd, imported, strlen(imported)), strlen(imported));
    close(fd);
    (void)snprintf(unused, sizeof(unused),
                   P3 "import \"%s\"; message T { int32 a = 1 [(rule) = true]; }", path);
    (void)snprintf(used, sizeof(used), P3 "import \"%s\"; message M { T t = 1; }", path);
    schemas_free(parse(SCHEMAS_PROTOBUF, unused));
    refuses(SCHEMAS_PROTOBUF, used, "is not built in; register it, and add a reference");
    schemas_free(parse_with(SCHEMAS_PROTOBUF, used, path, imported));
    unlink(path);
}

static void test_proto_verdicts(void **state)
{
    const char *user = P3 "import \"t.proto\"; message M { T t = 1; }";
    judge(
        parse_with(SCHEMAS_PROTOBUF, user, "t.proto", P3 "message T { T next = 1; int32 x = 2; }"),
        parse_with(SCHEMAS_PROTOBUF, user, "t.proto", P3 "message T { T next = 1; string x = 2; }"),
        "M.t.x: the new schema's string");
    verdict(SCHEMAS_PROTOBUF, P3 "message M { oneof a { int32 x = 1; } oneof b { int32 y = 2; } }",
            P3 "message M { oneof c { int32 x = 1; int32 y = 2; } }", "M.c: ");
    verdict(SCHEMAS_PROTOBUF, "message M { optional group G = 1 { optional int32 a = 1; } }",
            "message M { optional group G = 1 { optional string a = 1; } }", "M.G.a: ");
}

static void test_builtin_imports(void **state)
{
    static const char *const paths[] = {"confluent/meta",
                                        "confluent/type/decimal",
                                        "confluent/type/variant",
                                        "google/protobuf/any",
                                        "google/protobuf/api",
                                        "google/protobuf/descriptor",
                                        "google/protobuf/duration",
                                        "google/protobuf/empty",
                                        "google/protobuf/field_mask",
                                        "google/protobuf/source_context",
                                        "google/protobuf/struct",
                                        "google/protobuf/timestamp",
                                        "google/protobuf/type",
                                        "google/protobuf/wrappers",
                                        "google/type/calendar_period",
                                        "google/type/color",
                                        "google/type/date",
                                        "google/type/datetime",
                                        "google/type/dayofweek",
                                        "google/type/decimal",
                                        "google/type/expr",
                                        "google/type/fraction",
                                        "google/type/interval",
                                        "google/type/latlng",
                                        "google/type/localized_text",
                                        "google/type/money",
                                        "google/type/month",
                                        "google/type/phone_number",
                                        "google/type/postal_address",
                                        "google/type/quaternion",
                                        "google/type/timeofday"};
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        char text[100];
        (void)snprintf(text, sizeof(text), "%s.proto", paths[i]);
        schemas_free(parse(SCHEMAS_PROTOBUF, proto_builtin(text)));
        (void)snprintf(text, sizeof(text), "import '%s.proto';", paths[i]);
        schemas_free(parse(SCHEMAS_PROTOBUF, text));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_avro_forms),      TEST(test_avro_refusals),
        TEST(test_avro_verdicts),   TEST(test_avro_verdicts_of_the_java_reader),
        TEST(test_lookups),         TEST(test_json_forms),
        TEST(test_json_references), TEST(test_json_verdicts),
        TEST(test_proto_forms),     TEST(test_proto_descriptors),
        TEST(test_proto_refusals),  TEST(test_proto_import_without_reference),
        TEST(test_proto_verdicts),  TEST(test_builtin_imports),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
