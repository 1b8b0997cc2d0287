/* s3_credentials.c - see s3_credentials.h.
 *
 * The sources are tried in the order of the AWS SDK for Java, which Aiven's plugin uses. As there,
 * an incomplete source is skipped. The first complete one decides: if its service fails, no later
 * one is asked, so that an outage does not change the node's identity. */
#include "io/posix/object/s3_credentials.h"

#include <arpa/inet.h>
#include <errno.h>
#include <json-c/json.h>
#include <stdio.h>

#include "io/posix/object/s3_profile.h"
#include "io/posix/object/s3_text.h"
#include "sys/file.h"
#include "sys/properties.h"
#include "sys/say.h"

#define FILE_BYTES_MAX (1024u * 1024)
#define TIMEOUT_MS     10000
#define NOT_CONFIGURED 1
#define INCOMPLETE     2 /* The call's error says what is missing. */

struct lookup {
    const struct io_s3_config *config;
    const char *region;
    struct s3_http *http;
    struct arena *arena;
    struct io_object_call *call;
    struct s3_credentials *out;
    struct s3_profile *profile; /* Zeroed until a source needs it. */
};

static bool is_printable(const char *text)
{
    for (; *text != '\0'; text++)
        if ((uint8_t)*text < ' ' || *text == 0x7f) return false;
    return true;
}

static bool copy_value(char *to, size_t room, const char *value)
{
    return is_printable(value) && (size_t)snprintf(to, room, "%s", value) < room;
}

/* `values` are the id, the secret and the token; each may be NULL. */
static int accept_values(const struct lookup *l, const char *source, const char *const values[3])
{
    struct s3_credentials *out = l->out;
    if (values[0] == NULL || values[1] == NULL || values[0][0] == '\0' || values[1][0] == '\0')
        return object_fail(l->call, -EACCES,
                           "the credentials from %s lack the access key id or its secret", source);
    if (!copy_value(out->id, sizeof(out->id), values[0]) ||
        !copy_value(out->secret, sizeof(out->secret), values[1]) ||
        !copy_value(out->token, sizeof(out->token), values[2] == NULL ? "" : values[2]))
        return object_fail(l->call, -EACCES,
                           "the credentials from %s are too long or have control characters",
                           source);
    return 0;
}

/* For a source of the chain, which is skipped if it lacks half of the key. */
static int offer_values(const struct lookup *l, const char *source, const char *const values[3])
{
    int result = accept_values(l, source, values);
    return values[0] == NULL || values[1] == NULL ? INCOMPLETE : result;
}

/* NULL, with the call's error set, if the file cannot be read. */
static char *read_file(const struct lookup *l, const char *path)
{
    struct view text;
    int error = file_read_text(path, FILE_BYTES_MAX, l->arena, &text);
    if (error == 0) return s3_format(l->arena, "%s", (const char *)text.data);
    (void)object_fail(l->call, error, "could not read %s: %s", path, file_error(error));
    return NULL;
}

static int profile_error(const struct lookup *l)
{
    return object_fail(l->call, -EACCES, "the AWS profile: %s", l->profile->error);
}

/* ---- settings and files ---------------------------------------------------------------------- */

static int from_properties(const struct lookup *l)
{
    static const char *const names[] = {"aws.access.key.id", "aws.secret.access.key",
                                        "aws.session.token"};
    const char *path = l->config->credentials_file, *text = read_file(l, path), *values[3] = {0};
    struct properties properties = {0};
    uint32_t line;
    if (text == NULL) return -EACCES;
    if (properties_parse(&properties, view_of_string(text), l->arena, &line) != PROPERTIES_OK)
        return object_fail(l->call, -EACCES, "%s:%u: invalid property", path, line);
    for (uint32_t i = 0; i < properties.count; i++) {
        const struct property *p = &properties.items[i];
        const char *name =
            s3_format(l->arena, "%.*s", (int)p->name.size, (const char *)p->name.data);
        const char *aws = strstr(name, "aws."); /* With or without rsm.config.storage. before it. */
        for (size_t k = 0; aws != NULL && k < ARRAY_SIZE(names); k++)
            if (strcmp(aws, names[k]) == 0)
                values[k] = s3_trim(
                    s3_format(l->arena, "%.*s", (int)p->value.size, (const char *)p->value.data));
    }
    return accept_values(l, path, values);
}

static int from_environment(const struct lookup *l)
{
    const char *values[] = {s3_environment(l->arena, "AWS_ACCESS_KEY_ID"),
                            s3_environment(l->arena, "AWS_SECRET_ACCESS_KEY"),
                            s3_environment(l->arena, "AWS_SESSION_TOKEN")};
    return values[0] == NULL && values[1] == NULL ? NOT_CONFIGURED
                                                  : offer_values(l, "the environment", values);
}

/* ---- services -------------------------------------------------------------------------------- */

/* STS reports some temporary faults with status 400. */
static bool is_temporary(long status, const char *code)
{
    static const char *const codes[] = {"Throttling", "ThrottlingException", "RequestLimitExceeded",
                                        "RequestTimeout", "IDPCommunicationError"};
    for (size_t i = 0; i < ARRAY_SIZE(codes); i++)
        if (strcmp(code, codes[i]) == 0) return true;
    return status >= 500 || status == 408 || status == 429;
}

/* Of an error response only the code is shown, since its message may repeat a token. */
static int ask(const struct lookup *l,
               const char *source,
               struct s3_http_request *request,
               struct view *body)
{
    struct s3_http_response response;
    request->timeout_ms = TIMEOUT_MS;
    int error = s3_http_send(l->http, l->call, request, &response);
    if (error != 0)
        return object_fail(l->call, error, "no credentials from %s: %s", source,
                           s3_format(l->arena, "%s", l->call->error));
    *body = response.body;
    if (response.status == 200) return 0;
    const char *code = s3_xml_text(s3_xml_child(s3_xml_parse(l->arena, *body), "Error"), "Code");
    return object_fail(l->call, is_temporary(response.status, code) ? -EIO : -EACCES,
                       "no credentials from %s: HTTP status %ld%s%.64s", source, response.status,
                       code[0] == '\0' ? "" : ", ", code);
}

struct web_identity {
    const char *token_path, *role;
    const char *session; /* Or NULL. */
};

static const char *sts_endpoint(const struct lookup *l)
{
    struct s3_variant variant = s3_profile_variant(l->profile);
    const char *domain =
        variant.dual_stack ? s3_amazon_dual_stack_domain(l->region) : s3_amazon_domain(l->region);
    /* The ordinary endpoints of GovCloud are those for FIPS. */
    bool suffix = variant.fips && (variant.dual_stack || strncmp(l->region, "us-gov-", 7) != 0);
    return s3_format(l->arena, "https://sts%s.%s.%s/", suffix ? "-fips" : "", l->region, domain);
}

static int assume_role(const struct lookup *l, struct web_identity identity)
{
    char *token = read_file(l, identity.token_path);
    if (token == NULL) return INCOMPLETE;
    const char *form = s3_format(
        l->arena,
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=%s&RoleSessionName=%s&WebIdentityToken=%s",
        s3_url_encode(l->arena, identity.role, ""),
        s3_url_encode(l->arena, identity.session == NULL ? "dohle" : identity.session, ""),
        s3_url_encode(l->arena, s3_trim(token), ""));
    struct s3_http_request request = {
        .method = "POST",
        .url = s3_profile_endpoint(l->profile, "sts", "AWS_ENDPOINT_URL_STS"),
        .body = form,
        .body_size = strlen(form),
        .ca_file = s3_default_ca_file(l->arena)};
    if (request.url != NULL && l->config->ca_file != NULL) request.ca_file = l->config->ca_file;
    if (request.url == NULL && l->profile->error != NULL) return profile_error(l);
    if (request.url == NULL) request.url = sts_endpoint(l);
    const char *problem = io_object_endpoint_error(request.url);
    if (problem != NULL) return object_fail(l->call, -EACCES, "the STS endpoint %s", problem);
    struct view body;
    int error = ask(l, "STS", &request, &body);
    if (error != 0) return error;
    const struct s3_element *found =
        s3_xml_child(s3_xml_child(s3_xml_parse(l->arena, body), "AssumeRoleWithWebIdentityResult"),
                     "Credentials");
    const char *values[] = {s3_xml_text(found, "AccessKeyId"),
                            s3_xml_text(found, "SecretAccessKey"),
                            s3_xml_text(found, "SessionToken")};
    l->out->expires_wall_ms = s3_parse_time(s3_xml_text(found, "Expiration"));
    return accept_values(l, "STS", values);
}

static int from_web_identity(const struct lookup *l)
{
    struct web_identity identity = {s3_environment(l->arena, "AWS_WEB_IDENTITY_TOKEN_FILE"),
                                    s3_environment(l->arena, "AWS_ROLE_ARN"),
                                    s3_environment(l->arena, "AWS_ROLE_SESSION_NAME")};
    if (identity.token_path == NULL) return NOT_CONFIGURED;
    if (identity.role != NULL) return assume_role(l, identity);
    (void)object_fail(l->call, -EACCES, "AWS_WEB_IDENTITY_TOKEN_FILE is set without AWS_ROLE_ARN");
    return INCOMPLETE;
}

/* The setting by which the profile gets credentials in a way that is not implemented, or NULL. */
static const char *unsupported_in_profile(const struct s3_profile *profile, bool has_role)
{
    static const char *const names[] = {"credential_process", "sso_session", "sso_start_url"};
    if (has_role && (s3_profile_value(profile, "source_profile") != NULL ||
                     s3_profile_value(profile, "credential_source") != NULL))
        return "role_arn";
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (s3_profile_value(profile, names[i]) != NULL) return names[i];
    return NULL;
}

static int from_profile(const struct lookup *l)
{
    struct s3_profile profile = s3_profile_for_credentials(l->profile);
    struct web_identity identity = {s3_profile_value(&profile, "web_identity_token_file"),
                                    s3_profile_value(&profile, "role_arn"),
                                    s3_profile_value(&profile, "role_session_name")};
    if (identity.token_path != NULL && identity.role != NULL) return assume_role(l, identity);
    const char *unsupported = unsupported_in_profile(&profile, identity.role != NULL);
    if (unsupported != NULL)
        return object_fail(
            l->call, -EACCES,
            "the AWS profile has %s, which is not supported; use a profile with an access key",
            unsupported);
    const char *values[] = {s3_profile_value(&profile, "aws_access_key_id"),
                            s3_profile_value(&profile, "aws_secret_access_key"),
                            s3_profile_value(&profile, "aws_session_token")};
    if ((values[0] == NULL || values[1] == NULL) && l->profile->error != NULL)
        return profile_error(l);
    if (values[0] == NULL && s3_environment(l->arena, "AWS_PROFILE") == NULL) return NOT_CONFIGURED;
    return offer_values(l, "the AWS profile", values);
}

static const char *member(struct json_object *object, const char *name)
{
    struct json_object *value;
    bool found = json_object_object_get_ex(object, name, &value) &&
                 json_object_is_type(value, json_type_string);
    return found ? json_object_get_string(value) : "";
}

static int ask_for_json(const struct lookup *l, const char *source, struct s3_http_request *request)
{
    struct view body;
    int error = ask(l, source, request, &body);
    if (error != 0) return error;
    struct json_object *object = json_tokener_parse((const char *)body.data);
    const char *values[] = {member(object, "AccessKeyId"), member(object, "SecretAccessKey"),
                            member(object, "Token")};
    l->out->expires_wall_ms = s3_parse_time(member(object, "Expiration"));
    error = accept_values(l, source, values);
    json_object_put(object);
    return error;
}

/* As in the SDKs, a token travels in plain text only to this host or to the agent of ECS or EKS. */
static bool is_container_url(struct arena *arena, const char *url)
{
    static const char *const hosts[] = {"localhost", "[::1]", "169.254.170.2", "169.254.170.23",
                                        "[fd00:ec2::23]"};
    if (strncmp(url, "https://", 8) == 0) return true;
    if (strncmp(url, "http://", 7) != 0) return false;
    char *host = s3_format(arena, "%.*s", (int)strcspn(url + 7, "/?#"), url + 7);
    if (strchr(host, '@') != NULL) return false;
    char *port = strchr(host + (host[0] == '[' ? strcspn(host, "]") : 0), ':');
    if (port != NULL) *port = '\0';
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++)
        if (strcmp(host, hosts[i]) == 0) return true;
    uint8_t address[4];
    return inet_pton(AF_INET, host, address) == 1 && address[0] == 127;
}

static int ask_container(const struct lookup *l, struct s3_http_request request, const char *token)
{
    if (token != NULL && !is_printable(token))
        return object_fail(l->call, -EACCES,
                           "the container authorization token has control characters");
    if (token != NULL)
        request.headers[request.header_count++] = s3_format(l->arena, "Authorization: %s", token);
    return ask_for_json(l, "the container endpoint", &request);
}

static int from_container(const struct lookup *l)
{
    const char *relative = s3_environment(l->arena, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    struct s3_http_request request = {
        .method = "GET",
        .url = s3_environment(l->arena, "AWS_CONTAINER_CREDENTIALS_FULL_URI"),
        .ca_file = s3_default_ca_file(l->arena),
        .direct = true};
    const char *agent = s3_environment(l->arena, "AWS_CONTAINER_SERVICE_ENDPOINT");
    if (relative != NULL)
        request.url =
            s3_format(l->arena, "%s%s", agent == NULL ? "http://169.254.170.2" : agent, relative);
    if (request.url == NULL) return NOT_CONFIGURED;
    if (!is_container_url(l->arena, request.url))
        return object_fail(
            l->call, -EACCES,
            "the container credentials URI must use https, a loopback address or the address of the ECS or EKS agent");
    const char *path = s3_environment(l->arena, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = s3_environment(l->arena, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    if (token != NULL || path == NULL) {
        int result = ask_container(l, request, token);
        /* Amazon's SDKs disagree on which of the two counts, so either may be the stale one. */
        if (result != -EACCES || path == NULL) return result;
    }
    char *text = read_file(l, path);
    return text == NULL ? -EACCES : ask_container(l, request, s3_trim(text));
}

static int from_instance(const struct lookup *l)
{
    static const char source[] = "the instance metadata service";
    const char *disabled = s3_environment(l->arena, "AWS_EC2_METADATA_DISABLED");
    if (!l->config->instance_metadata || (disabled != NULL && strcasecmp(disabled, "true") == 0))
        return NOT_CONFIGURED;
    const char *base = s3_profile_setting(l->profile, "AWS_EC2_METADATA_SERVICE_ENDPOINT",
                                          "ec2_metadata_service_endpoint");
    const char *mode = s3_profile_setting(l->profile, "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE",
                                          "ec2_metadata_service_endpoint_mode");
    bool ipv6 = mode != NULL && strcasecmp(mode, "IPv6") == 0;
    if (base == NULL) base = ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
    const char *problem = io_object_endpoint_error(base);
    if (problem != NULL)
        return object_fail(l->call, -EACCES, "AWS_EC2_METADATA_SERVICE_ENDPOINT %s", problem);
    base = s3_format(l->arena, "%s%slatest", base, base[strlen(base) - 1] == '/' ? "" : "/");
    struct s3_http_request request = {.method = "PUT",
                                      .url = s3_format(l->arena, "%s/api/token", base),
                                      .headers = {"X-aws-ec2-metadata-token-ttl-seconds: 60"},
                                      .header_count = 1,
                                      .direct = true};
    struct view body;
    int error = ask(l, source, &request, &body);
    if (error != 0) return error;
    const char *text = (const char *)body.data;
    request.headers[0] =
        s3_format(l->arena, "X-aws-ec2-metadata-token: %.*s", (int)strcspn(text, "\r\n"), text);
    request.method = "GET";
    request.url = s3_format(l->arena, "%s/meta-data/iam/security-credentials/", base);
    error = ask(l, source, &request, &body);
    if (error != 0) return error;
    text = (const char *)body.data;
    const char *role = s3_format(l->arena, "%.*s", (int)strcspn(text, "\r\n"), text);
    request.url = s3_format(l->arena, "%s%s", request.url, s3_url_encode(l->arena, role, "+=,@"));
    return ask_for_json(l, source, &request);
}

static int look_up(const struct lookup *l)
{
    static int (*const sources[])(const struct lookup *) = {
        [IO_S3_SOURCE_ENVIRONMENT] = from_environment,
        [IO_S3_SOURCE_WEB_IDENTITY] = from_web_identity,
        [IO_S3_SOURCE_PROFILE] = from_profile,
        [IO_S3_SOURCE_CONTAINER] = from_container,
        [IO_S3_SOURCE_INSTANCE] = from_instance,
    };
    const struct io_s3_config *config = l->config;
    const char *values[] = {config->access_key_id, config->secret_access_key,
                            config->session_token};
    if (values[0] != NULL) return accept_values(l, "the settings", values);
    if (config->credentials_file != NULL) return from_properties(l);
    const char *incomplete = NULL;
    for (uint32_t i = IO_S3_SOURCE_ENVIRONMENT; i < ARRAY_SIZE(sources); i++) {
        if (config->source != IO_S3_SOURCE_ANY && config->source != i) continue;
        if (i != IO_S3_SOURCE_ENVIRONMENT && l->profile->arena == NULL)
            s3_profile_read(l->arena, l->profile);
        int result = sources[i](l);
        if (result <= 0) return result;
        if (result == INCOMPLETE && incomplete == NULL)
            incomplete = s3_format(l->arena, "%s", l->call->error);
    }
    if (incomplete != NULL) return object_fail(l->call, -EACCES, "%s", incomplete);
    if (config->source != IO_S3_SOURCE_ANY)
        return object_fail(
            l->call, -EACCES,
            "the configured credentials provider finds no credentials in this environment");
    return object_fail(
        l->call, -EACCES,
        "no S3 credentials: set dohle.tier.s3.access.key.id and dohle.tier.s3.secret.access.key, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; on EC2, set dohle.tier.s3.instance.metadata.enable=true");
}

int s3_credentials_find(const struct io_s3_config *config,
                        const char *region,
                        struct s3_http *http,
                        struct io_object_call *call,
                        struct s3_credentials *out)
{
    struct s3_profile profile = {0};
    return look_up(
        &(struct lookup){config, region, http, s3_http_arena(http), call, out, &profile});
}
