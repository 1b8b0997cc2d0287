/* settings_tier.c - from dohle.tier.* and the properties of Kafka's plugins to struct tier_options.
 *
 * As in Kafka, plugin properties are not in the table of settings, so their values never appear in
 * DescribeConfigs or in messages. */
#include <errno.h>
#include <stdio.h>

#include "broker/settings/settings.h"
#include "broker/tier_options.h"
#include "core/config.h"
#include "sys/file.h"
#include "text/view_text.h"
#include "tier/keyring.h"

#define URL             "dohle.tier.url"
#define ENABLE          "remote.log.storage.system.enable"
#define STORAGE_CLASS   "remote.log.storage.manager.class.name"
#define METADATA_CLASS  "remote.log.metadata.manager.class.name"
#define STORAGE_PREFIX  "remote.log.storage.manager.impl.prefix"
#define METADATA_PREFIX "remote.log.metadata.manager.impl.prefix"
#define COPY_RATE       "remote.log.manager.copy.max.bytes.per.second"
#define AIVEN           "io.aiven.kafka.tieredstorage."
#define LOCAL_CLASS     "org.apache.kafka.server.log.remote.storage.LocalTieredStorage"
#define S3_CLASS        AIVEN "storage.s3.S3Storage"
#define FOLDER_CLASS    AIVEN "storage.filesystem.FileSystemStorage"
#define AWS_PROVIDERS   "software.amazon.awssdk.auth.credentials."
#define PEM_BYTES_MAX   65536u

struct reading {
    struct settings *settings;
    struct tier_options *out;
    struct view prefix; /* Of the plugin whose properties are being read. */
    bool *used;         /* For each of settings->given. */
};

static struct view prefix_of(const struct settings *settings, const char *name)
{
    return config_trim(settings_value(settings, name));
}

static bool starts_with(struct view name, struct view prefix)
{
    return name.size >= prefix.size && memcmp(name.data, prefix.data, prefix.size) == 0;
}

bool settings_is_tier_property(const struct settings *settings, struct view name)
{
    return starts_with(name, prefix_of(settings, STORAGE_PREFIX)) ||
           starts_with(name, prefix_of(settings, METADATA_PREFIX));
}

/* ---- plugin properties ----------------------------------------------------------------------- */

static const char *full_name(const struct reading *r, const char *name)
{
    return view_string(view_format(r->settings->config, "%.*s%s", (int)r->prefix.size,
                                   (const char *)r->prefix.data, name));
}

/* The trimmed value, or NULL if it is missing or empty. */
static const char *text(const struct reading *r, const char *name)
{
    const struct properties *given = &r->settings->given;
    const struct property *property = properties_find(given, view_of_string(full_name(r, name)));
    if (property == NULL) return NULL;
    r->used[property - given->items] = true;
    struct view value = config_trim(property->value);
    return value.size == 0 ? NULL : view_string(view_copy(r->settings->config, value));
}

static const char *required(const struct reading *r, const char *name)
{
    const char *value = text(r, name);
    if (value == NULL) settings_fault(r->settings, full_name(r, name), "must be set");
    return value == NULL ? "" : value;
}

static bool flag(const struct reading *r, const char *name, bool otherwise)
{
    const char *value = text(r, name);
    if (value != NULL && !config_parse_bool(view_of_string(value), &otherwise))
        settings_fault(r->settings, full_name(r, name), "must be true or false");
    return otherwise;
}

static int64_t number(const struct reading *r,
                      const char *name,
                      int64_t min,
                      int64_t max,
                      int64_t otherwise)
{
    const char *value = text(r, name);
    int64_t parsed;
    if (value == NULL) return otherwise;
    if (config_parse_int64(view_of_string(value), &parsed) && parsed >= min && parsed <= max)
        return parsed;
    settings_fault(r->settings, full_name(r, name), "must be a number from %lld to %lld",
                   (long long)min, (long long)max);
    return otherwise;
}

/* Reports the properties that start with one of the comma-separated `names`. */
static void ignore(const struct reading *r, const char *names, const char *reason)
{
    const struct properties *given = &r->settings->given;
    struct view rest = view_of_string(names), name;
    while (config_list_next(&rest, &name)) {
        struct view start =
            view_of_string(full_name(r, view_string(view_copy(r->settings->config, name))));
        for (uint32_t i = 0; i < given->count; i++) {
            if (r->used[i] || !starts_with(given->items[i].name, start)) continue;
            r->used[i] = true;
            settings_report(r->settings, SAY_INFO, &given->items[i], "accepted but ignored: %s",
                            reason);
        }
    }
}

static void refuse_class(const struct reading *r,
                         const char *name,
                         const char *value,
                         const char *known)
{
    char shown[160] = "[hidden]";
    const struct property *property = properties_find(&r->settings->given, view_of_string(name));
    if (property != NULL && !property->from_provider &&
        config_quotable(config_find(CONFIG_BROKER, VIEW(STORAGE_CLASS)), view_of_string(value)))
        (void)say_bytes(view_of_string(value), shown, sizeof(shown));
    settings_fault(r->settings, name, "the Java class %s is not supported; built in: %s", shown,
                   known);
}

static void refuse_storage_manager(const struct reading *r, struct view class_name)
{
    refuse_class(r, STORAGE_CLASS, view_string(class_name),
                 AIVEN "RemoteStorageManager and " LOCAL_CLASS);
}

static void refuse_backend(const struct reading *r, const char *backend)
{
    refuse_class(r, full_name(r, "storage.backend.class"), backend,
                 "S3Storage and FileSystemStorage");
}

static void check_metadata_class(const struct reading *r)
{
    const char *standard = config_find(CONFIG_BROKER, VIEW(METADATA_CLASS))->default_text;
    const char *class_name = view_string(settings_value(r->settings, METADATA_CLASS));
    if (strcmp(class_name, standard) != 0)
        refuse_class(r, METADATA_CLASS, class_name, "TopicBasedRemoteLogMetadataManager");
}

/* ---- the store ------------------------------------------------------------------------------- */

static void set_folder(const struct reading *r, const char *name, const char *path)
{
    struct settings *settings = r->settings;
    struct view given = view_of_string(path);
    while (given.size > 1 && given.data[given.size - 1] == '/')
        given.size--;
    const char *root = settings_absolute_path(settings, name, given);
    r->out->store.backend = IO_OBJECT_FOLDER;
    r->out->store.root = root;
    for (uint32_t i = 0; i < settings->log_dir_count && path[0] != '\0'; i++) {
        size_t size = strlen(settings->log_dirs[i]);
        while (size > 0 && settings->log_dirs[i][size - 1] == '/')
            size--;
        if (strncmp(root, settings->log_dirs[i], size) == 0 && strchr("/", root[size]) != NULL)
            settings_fault(settings, name, "must not be inside the log directory %s",
                           settings->log_dirs[i]);
    }
}

static void set_bucket(const struct reading *r, const char *name, const char *bucket)
{
    size_t size =
        strspn(bucket, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_");
    if (bucket[size] != '\0' || size > 255 || (size > 0 && strspn(bucket, ".") == size))
        settings_fault(r->settings, name,
                       "a bucket's name has only letters, digits, '.', '-' and '_'");
    r->out->store.backend = IO_OBJECT_S3;
    r->out->store.s3.bucket = bucket;
}

static void set_prefix(const struct reading *r, const char *name, const char *prefix)
{
    const char *error = io_object_key_error(prefix, true);
    if (strlen(prefix) > TIER_PREFIX_BYTES_MAX) error = "it is longer than 512 bytes";
    if (error != NULL) settings_fault(r->settings, name, "invalid key prefix: %s", error);
    r->out->format.prefix = prefix;
}

/* A value that has both a setting of Dohle's and a property of Aiven's plugin. */
static const char *either(const struct reading *r, const char **name, const char *property)
{
    struct view own = config_trim(settings_value(r->settings, *name));
    const char *value = text(r, property);
    if (own.size > 0 && value != NULL)
        settings_fault(r->settings, *name, "cannot be combined with %s", full_name(r, property));
    if (own.size > 0) return view_string(view_copy(r->settings->config, own));
    if (value != NULL) *name = full_name(r, property);
    return value;
}

static void read_credentials(const struct reading *r, struct io_s3_config *s3)
{
    static const char *const providers[] = {
        [IO_S3_SOURCE_ANY] = AWS_PROVIDERS "DefaultCredentialsProvider",
        [IO_S3_SOURCE_ENVIRONMENT] = AWS_PROVIDERS "EnvironmentVariableCredentialsProvider",
        [IO_S3_SOURCE_WEB_IDENTITY] = AWS_PROVIDERS "WebIdentityTokenFileCredentialsProvider",
        [IO_S3_SOURCE_PROFILE] = AWS_PROVIDERS "ProfileCredentialsProvider",
        [IO_S3_SOURCE_CONTAINER] = AWS_PROVIDERS "ContainerCredentialsProvider",
        [IO_S3_SOURCE_INSTANCE] = AWS_PROVIDERS "InstanceProfileCredentialsProvider",
    };
    const char *id = "dohle.tier.s3.access.key.id", *secret = "dohle.tier.s3.secret.access.key";
    s3->access_key_id = either(r, &id, "storage.aws.access.key.id");
    s3->secret_access_key = either(r, &secret, "storage.aws.secret.access.key");
    s3->session_token = text(r, "storage.aws.session.token");
    s3->credentials_file = text(r, "storage.aws.credentials.file");
    const char *provider = text(r, "storage.aws.credentials.provider.class");
    if ((s3->access_key_id == NULL) != (s3->secret_access_key == NULL))
        settings_fault(r->settings, s3->access_key_id == NULL ? secret : id,
                       "the access key id and the secret access key must be set together");
    if (s3->session_token != NULL && s3->access_key_id == NULL)
        settings_fault(r->settings, full_name(r, "storage.aws.session.token"),
                       "needs an access key id");
    if ((s3->access_key_id != NULL) + (s3->credentials_file != NULL) + (provider != NULL) > 1)
        settings_fault(r->settings,
                       s3->access_key_id != NULL ? id
                                                 : full_name(r, "storage.aws.credentials.file"),
                       "set only one of an access key, a credentials file and a provider class");
    uint32_t source = 0;
    while (provider != NULL && source < ARRAY_SIZE(providers) &&
           strcmp(provider, providers[source]) != 0)
        source++;
    if (source == ARRAY_SIZE(providers))
        refuse_class(
            r, full_name(r, "storage.aws.credentials.provider.class"), provider,
            "the SDK's Default, EnvironmentVariable, WebIdentityTokenFile, Profile, Container and InstanceProfile providers");
    else
        s3->source = source;
    s3->instance_metadata = source == IO_S3_SOURCE_INSTANCE ||
                            settings_switch(r->settings, "dohle.tier.s3.instance.metadata.enable");
}

/* NULL if the setting is empty. */
static const char *setting(const struct reading *r, const char *name)
{
    struct view value = config_trim(settings_value(r->settings, name));
    return value.size > 0 ? view_string(view_copy(r->settings->config, value)) : NULL;
}

static void read_s3(const struct reading *r)
{
    struct io_s3_config *s3 = &r->out->store.s3;
    const char *endpoint = "dohle.tier.s3.endpoint", *region = "dohle.tier.s3.region";
    s3->endpoint = either(r, &endpoint, "storage.s3.endpoint.url");
    s3->region = either(r, &region, "storage.s3.region");
    const char *error = s3->endpoint == NULL ? NULL : io_object_endpoint_error(s3->endpoint);
    if (error != NULL) settings_fault(r->settings, endpoint, "%s", error);
    error = s3->region == NULL ? NULL : io_object_region_error(s3->region);
    if (error != NULL) settings_fault(r->settings, region, "%s", error);
    if (text(r, "storage.s3.path.style.access.enabled") != NULL)
        s3->style = flag(r, "storage.s3.path.style.access.enabled", false) ? IO_S3_STYLE_PATH
                                                                           : IO_S3_STYLE_HOST;
    s3->storage_class = text(r, "storage.s3.storage.class");
    if (s3->storage_class != NULL &&
        s3->storage_class[strspn(s3->storage_class, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_")] != '\0')
        settings_fault(r->settings, full_name(r, "storage.s3.storage.class"),
                       "must be a name such as STANDARD_IA");
    s3->sse = setting(r, "dohle.tier.s3.sse");
    s3->sse_kms_key_id = setting(r, "dohle.tier.s3.sse.kms.key.id");
    error = io_object_sse_error(s3->sse, s3->sse_kms_key_id);
    if (error != NULL) settings_fault(r->settings, "dohle.tier.s3.sse", "%s", error);
    struct view ca = settings_value(r->settings, "dohle.tier.s3.ca.location");
    s3->ca_file = ca.size > 0 ? view_string(ca) : NULL;
    s3->skip_certificate_check = !flag(r, "storage.aws.certificate.check.enabled", true);
    s3->call_timeout_ms = (uint32_t)number(r, "storage.s3.api.call.timeout", 1, INT32_MAX, 0);
    s3->attempt_timeout_ms =
        (uint32_t)number(r, "storage.s3.api.call.attempt.timeout", 1, INT32_MAX, 0);
    r->out->store.part_bytes =
        (uint32_t)number(r, "storage.s3.multipart.upload.part.size", 5 << 20, INT32_MAX, 0);
    read_credentials(r, s3);
    ignore(r, "storage.aws.checksum.check.enabled,storage.s3.legacy.md5.plugin.enabled",
           "every upload has a Content-MD5 header");
}

static void read_url(const struct reading *r, struct view url)
{
    static const char *const replaced[] = {"storage.backend.class", "storage.root",
                                           "storage.s3.bucket.name", "key.prefix"};
    struct arena *arena = r->settings->config;
    for (size_t i = 0; i < ARRAY_SIZE(replaced); i++)
        if (text(r, replaced[i]) != NULL)
            settings_fault(r->settings, URL, "cannot be combined with %s",
                           full_name(r, replaced[i]));
    struct view path = url, rest = url;
    if (view_skip(&path, "file://") && path.size > 1 && path.data[0] == '/') {
        set_folder(r, URL, view_string(path));
        r->out->store.create_root = true;
    } else if (view_skip(&rest, "s3://") && rest.size > 0 && rest.data[0] != '/' &&
               strpbrk(view_string(rest), "?#") == NULL) {
        set_bucket(r, URL, view_string(view_copy(arena, view_until(&rest, '/'))));
        if (rest.size == 0) return;
        const char *slash = rest.data[rest.size - 1] == '/' ? "" : "/";
        set_prefix(r, URL, view_string(view_format(arena, "%s%s", view_string(rest), slash)));
    } else {
        settings_fault(r->settings, URL,
                       "must be s3://BUCKET, s3://BUCKET/PREFIX or file:///ABSOLUTE/PATH");
    }
}

static void read_aiven_backend(const struct reading *r)
{
    const char *backend = required(r, "storage.backend.class"), *prefix = text(r, "key.prefix");
    if (prefix != NULL) set_prefix(r, full_name(r, "key.prefix"), prefix);
    if (strcmp(backend, S3_CLASS) == 0)
        set_bucket(r, full_name(r, "storage.s3.bucket.name"),
                   required(r, "storage.s3.bucket.name"));
    else if (strcmp(backend, FOLDER_CLASS) == 0)
        set_folder(r, full_name(r, "storage.root"), required(r, "storage.root"));
    else if (backend[0] != '\0')
        refuse_backend(r, backend);
}

/* ---- the format ------------------------------------------------------------------------------ */

static bool read_pem(const struct reading *r, const char *id, const char *kind, struct view *out)
{
    struct arena *arena = r->settings->config;
    const char *name =
        view_string(view_format(arena, "encryption.key.pairs.%s.%s.key.file", id, kind));
    const char *path = required(r, name);
    if (path[0] == '\0') return false;
    int error = file_read_text(path, PEM_BYTES_MAX, arena, out);
    if (error != 0)
        settings_fault(r->settings, full_name(r, name), "could not read the file: %s",
                       file_error(error));
    return error == 0;
}

static void read_encryption(const struct reading *r)
{
    struct settings *settings = r->settings;
    if (!flag(r, "encryption.enabled", false)) {
        ignore(r, "encryption.key.", "encryption.enabled is not true");
        return;
    }
    const char *active = required(r, "encryption.key.pair.id");
    struct view rest = config_list(view_of_string(required(r, "encryption.key.pairs"))), id;
    r->out->format.keyring = settings->tier_keyring = tier_keyring_new();
    r->out->format.encrypt_key_id = active;
    if (settings->tier_keyring == NULL)
        settings_fault(settings, full_name(r, "encryption.enabled"), "out of memory");
    if (active[0] != '\0' && !config_list_has(rest, view_of_string(active)))
        settings_fault(settings, full_name(r, "encryption.key.pair.id"), "must be one of %s",
                       full_name(r, "encryption.key.pairs"));
    while (settings->tier_keyring != NULL && config_list_next(&rest, &id)) {
        const char *name = view_string(view_copy(settings->config, id));
        struct view public_pem, private_pem;
        char shown[80];
        if (!read_pem(r, name, "public", &public_pem) ||
            !read_pem(r, name, "private", &private_pem))
            continue;
        const char *error = tier_keyring_add(settings->tier_keyring, id, public_pem, private_pem);
        if (error != NULL)
            settings_fault(settings, full_name(r, "encryption.key.pairs"), "key pair %s: %s",
                           say_bytes(id, shown, sizeof(shown)), error);
    }
}

static void read_aiven_format(const struct reading *r)
{
    struct tier_format *format = &r->out->format;
    format->chunk_bytes =
        (uint32_t)number(r, "chunk.size", 1, TIER_CHUNK_BYTES_MAX, TIER_CHUNK_BYTES);
    format->compress = flag(r, "compression.enabled", false);
    format->compress_heuristic = flag(r, "compression.heuristic.enabled", false);
    if (format->compress_heuristic && !format->compress)
        settings_fault(r->settings, full_name(r, "compression.heuristic.enabled"),
                       "needs compression.enabled=true");
    const char *segment_format = text(r, "segment.format");
    if (segment_format != NULL && strcasecmp(segment_format, "kafka") != 0)
        settings_fault(r->settings, full_name(r, "segment.format"),
                       "only the format kafka is supported");
    const char *fields = text(r, "custom.metadata.fields.include");
    struct view rest = config_list(view_of_string(fields == NULL ? "" : fields)), field;
    while (config_list_next(&rest, &field)) {
        if (view_is(field, "REMOTE_SIZE"))
            format->custom_fields |= TIER_CUSTOM_REMOTE_SIZE;
        else if (view_is(field, "OBJECT_PREFIX"))
            format->custom_fields |= TIER_CUSTOM_OBJECT_PREFIX;
        else if (view_is(field, "OBJECT_KEY"))
            format->custom_fields |= TIER_CUSTOM_OBJECT_KEY;
        else
            settings_fault(r->settings, full_name(r, "custom.metadata.fields.include"),
                           "may contain REMOTE_SIZE, OBJECT_PREFIX and OBJECT_KEY");
    }
    read_encryption(r);
    ignore(r, "fetch.", "dohle.tier.cache.bytes sizes the cache");
    ignore(r, "key.prefix.mask,metrics.,storage.overwrite.enabled", "Dohle does not use it");
}

/* ---- all of it ------------------------------------------------------------------------------- */

static void read_metadata_manager(struct reading *r)
{
    check_metadata_class(r);
    struct tier_options *out = r->out;
    r->prefix = prefix_of(r->settings, METADATA_PREFIX);
    out->metadata_partitions =
        (int32_t)number(r, "remote.log.metadata.topic.num.partitions", 1, INT32_MAX, 0);
    out->metadata_replication =
        (int16_t)number(r, "remote.log.metadata.topic.replication.factor", 1, INT16_MAX, 0);
    out->metadata_min_isr =
        (int16_t)number(r, "remote.log.metadata.topic.min.isr", 1, INT16_MAX, 0);
    out->metadata_retention_ms =
        number(r, "remote.log.metadata.topic.retention.ms", -1, INT64_MAX, -1);
    ignore(
        r,
        "remote.log.metadata.common.client.,remote.log.metadata.producer.,remote.log.metadata.consumer.,remote.log.metadata.admin.",
        "the metadata topic is reached over the inter-broker listener");
    ignore(r, "remote.log.metadata.consume.wait.ms,remote.log.metadata.initialization.",
           "Dohle retries without a limit");
}

/* Returns the plugin's limit on uploads in bytes per second, or NULL. */
static const char *read_storage_manager(struct reading *r, struct view url)
{
    struct settings *settings = r->settings;
    struct view class_name = settings_value(settings, STORAGE_CLASS);
    r->prefix = prefix_of(settings, STORAGE_PREFIX);
    if (url.size > 0 && class_name.size > 0) {
        settings_fault(settings, URL, "cannot be combined with " STORAGE_CLASS);
    } else if (url.size > 0) {
        read_url(r, url);
    } else if (view_is(class_name, AIVEN "RemoteStorageManager")) {
        read_aiven_backend(r);
    } else if (view_is(class_name, LOCAL_CLASS)) {
        struct view root =
            view_format(settings->config, "%s/kafka-tiered-storage", required(r, "dir"));
        set_folder(r, full_name(r, "dir"), view_string(root));
        r->out->store.create_root = true;
        r->out->format.layout = TIER_LAYOUT_LOCAL;
        return NULL;
    } else {
        refuse_storage_manager(r, class_name);
    }
    if (r->out->store.backend == IO_OBJECT_NONE) return NULL;
    if (r->out->store.backend == IO_OBJECT_S3) read_s3(r);
    read_aiven_format(r);
    (void)number(r, "upload.rate.limit.bytes.per.second", 1, INT32_MAX, 0);
    return text(r, "upload.rate.limit.bytes.per.second");
}

/* `r` is NULL if this node has no tiered storage. */
static void report_unused(struct settings *settings, const struct reading *r, bool strict)
{
    bool s3 = r != NULL && r->out->store.backend == IO_OBJECT_S3;
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        bool known = config_resolve(CONFIG_BROKER, property->name) != NULL;
        if (known && !s3 && !settings->controller_only &&
            starts_with(property->name, VIEW("dohle.tier.s3.")))
            settings_report(settings, SAY_WARN, property,
                            "accepted but ignored: tiered storage does not use S3");
        if (known || !settings_is_tier_property(settings, property->name)) continue;
        if (r == NULL)
            settings_report(settings, SAY_INFO, property,
                            "accepted but ignored: this node has no tiered storage");
        else if (!r->used[i])
            settings_report(settings, strict ? SAY_ERROR : SAY_WARN, property,
                            "unknown setting for this kind of tiered storage%s",
                            strict ? "" : ", ignored");
    }
}

static void imply(struct settings *settings, const char *name, const char *value)
{
    if (!settings_given(settings, view_of_string(name)).null) return;
    if (properties_set(&settings->given, view_of_string(name), view_of_string(value),
                       settings->config) != PROPERTIES_OK)
        settings_fault(settings, name, "out of memory");
}

/* The switch is turned off, or the node's own controller would accept tiered topics. */
static void disable(struct settings *settings, const char *reason)
{
    settings_report(settings, SAY_WARN, properties_find(&settings->given, VIEW(ENABLE)),
                    "accepted but ignored: %s; this node refuses tiered topics", reason);
    if (properties_set(&settings->given, VIEW(ENABLE), VIEW("false"), settings->config) !=
        PROPERTIES_OK)
        settings_fault(settings, ENABLE, "out of memory");
}

/* A controller uses no store, and needs none of its properties or key files. But if it names a
 * plugin, the brokers have the same. */
static void check_controller_classes(struct reading *r)
{
    struct view class_name = settings_value(r->settings, STORAGE_CLASS);
    r->prefix = prefix_of(r->settings, STORAGE_PREFIX);
    if (view_is(class_name, AIVEN "RemoteStorageManager")) {
        const char *backend = text(r, "storage.backend.class");
        if (backend != NULL && strcmp(backend, S3_CLASS) != 0 && strcmp(backend, FOLDER_CLASS) != 0)
            refuse_backend(r, backend);
    } else if (class_name.size > 0 && !view_is(class_name, LOCAL_CLASS)) {
        refuse_storage_manager(r, class_name);
    }
    check_metadata_class(r);
}

static void read_options(struct settings *settings, struct view url, bool strict)
{
    struct reading r = {
        .settings = settings,
        .out = arena_get(settings->config, sizeof(*r.out)),
        .used = arena_get(settings->config, settings->given.count),
    };
    if (r.out == NULL || r.used == NULL) return;
    bool wrong = settings->wrong;
    const char *upload_rate = NULL;
    /* Released versions started with any settings of Kafka's plugins, so those cannot stop the
     * node. If it has a tiered replica, tiered_topics_check() does. */
    settings->wrong = false;
    settings->faults_warn = url.size == 0;
    if (settings->controller_only) {
        check_controller_classes(&r);
    } else {
        r.out->format.prefix = "";
        r.out->cache_bytes = (uint64_t)settings_number(settings, "dohle.tier.cache.bytes");
        r.out->verifies_contents = settings_switch(settings, "dohle.tier.verify.contents");
        read_metadata_manager(&r);
        upload_rate = read_storage_manager(&r, url);
    }
    bool unusable = settings->wrong && settings->faults_warn;
    settings->wrong = wrong || (settings->wrong && !unusable);
    settings->faults_warn = false;
    if (unusable) disable(settings, "the plugin cannot be used with these settings");
    if (unusable || settings->wrong) return;
    report_unused(settings, settings->controller_only ? NULL : &r, strict);
    if (upload_rate != NULL) imply(settings, COPY_RATE, upload_rate);
    if (!settings->controller_only) settings->tier = r.out;
}

void settings_tier(struct settings *settings, bool strict)
{
    struct view url = settings_value(settings, URL);
    if (url.size > 0)
        imply(settings, ENABLE, "true");
    else if (!settings->controller_only && settings_switch(settings, ENABLE) &&
             settings_value(settings, STORAGE_CLASS).size == 0)
        disable(settings, "a broker also needs " URL " or " STORAGE_CLASS);
    bool enabled = settings_switch(settings, ENABLE);
    if (url.size > 0 && !enabled)
        settings_fault(settings, URL, "cannot be combined with " ENABLE "=false");
    if (enabled)
        read_options(settings, url, strict);
    else
        report_unused(settings, NULL, strict);
}

void settings_tier_check_store(struct settings *settings, struct io *io)
{
    if (settings->tier == NULL || settings->tier->store.backend == IO_OBJECT_FOLDER ||
        settings_value(settings, URL).size > 0)
        return;
    char error[IO_OBJECT_ERROR_BYTES] = "";
    struct io_object_store *store = NULL;
    int result = io_object_open(io, &settings->tier->store, &store, error);
    if (result == 0) io_object_close(store);
    if (result != -ENOTSUP && result != -EINVAL) return;
    disable(settings, error);
    settings->tier = NULL;
}

void settings_close(struct settings *settings)
{
    tier_keyring_free(settings->tier_keyring);
    settings->tier_keyring = NULL;
}
