# shellcheck shell=sh disable=SC2034,SC2154 # `run` sources this file, and they share variables and functions.
# What Bitnami's image does differently from Apache's: its default listeners, its variables for TLS and SASL, and its init scripts.
bitnami_config=$root/opt/bitnami/kafka/config scram_users=''

# Only a file that was written for Bitnami's image has one of these.
for_bitnami=${KAFKA_CFG_PROCESS_ROLES:-}${KAFKA_CFG_ZOOKEEPER_CONNECT:-}${ALLOW_PLAINTEXT_LISTENER:-}${KAFKA_ENABLE_KRAFT:-}

# add NAME VALUE appends a setting.
add() {
    printf '\n%s=%s\n' "$1" "$(printf '%s\n' "$2" | sed -e 's/\\/\\\\/g' -e '$!s/$/\\n/' | tr -d '\r\n')" >> "$final"
}

lower() {
    printf '%s' "$1" | tr '[:upper:]' '[:lower:]'
}

# A combined node has the listener CONTROLLER beside those that it advertises, or else beside PLAINTEXT.
bitnami_listeners() {
    case $(value 'process\.roles'):$(value 'controller\.listener\.names') in *,*:CONTROLLER) ;; *) return 0 ;; esac
    given=$(value listeners)
    case $given:$(value 'inter\.broker\.listener\.name') in
        *CONTROLLER://*) ;;
        : | :PLAINTEXT) add listeners 'PLAINTEXT://:9092,CONTROLLER://:9093' ;;
        *://*) [ -z "$follow_advertised" ] || add listeners "$given,CONTROLLER://:9093" ;;
    esac
}

# A listener without a host is advertised under the container's name. The server does that only if it has a controller listener.
bitnami_advertised_listeners() {
    [ -z "$(value 'controller\.listener\.names')" ] || return 0
    advertised=$(value 'advertised\.listeners')
    case ${advertised:=$(value listeners)} in
        *://0.0.0.0:* | *://\[::\]:*) ;;
        *://:*) add advertised.listeners "$(printf '%s' "$advertised" | sed "s|://:|://$(uname -n):|g")" ;;
    esac
}

# As in Bitnami's image, X_FILE names a file with the value of X.
bitnami_read_files() {
    for name in $bitnami_tls $bitnami_sasl; do
        case $name in KAFKA_TLS_TRUSTSTORE_FILE) ;; *_FILE)
            if [ -r "$(printenv "$name")" ]; then export "${name%_FILE}=$(cat "$(printenv "$name")")"; fi ;;
        esac
    done
}

# Prints the path of a mounted file of Bitnami's configuration folders, and fails if there is none.
bitnami_file() {
    for folder in "$root/bitnami/kafka/config" "$bitnami_config"; do
        if [ -f "$folder/$1" ]; then echo "$folder/$1"; return; fi
    done
    return 1
}

# Turns the mounted stores into settings, unless the settings have a key store.
bitnami_stores() {
    used_protocols | grep -qE ':(sasl_)?ssl$' || return 0
    ! setting '(listener\.name\.[^[:space:]=:]+\.)?ssl\.keystore\.(location|key)' "$final" > /dev/null || return 0
    type=${KAFKA_TLS_TYPE:-JKS} password=${KAFKA_CERTIFICATE_PASSWORD:-}
    keystore=$(bitnami_file "certs/kafka.keystore.$(lower "$type")") || return 0
    truststore=${KAFKA_TLS_TRUSTSTORE_FILE:-$(bitnami_file "certs/kafka.truststore.$(lower "$type")")} ||
        refuse "$keystore needs kafka.truststore.$(lower "$type") beside it, or KAFKA_TLS_TRUSTSTORE_FILE"
    add ssl.keystore.type "$type"
    add ssl.truststore.type "$type"
    add ssl.truststore.location "$truststore"
    [ -z "$password" ] || add ssl.key.password "$password"
    if [ "$type" = PEM ]; then
        key=$(cat "${keystore%.pem}.key") || refuse "$keystore needs a readable kafka.keystore.key beside it"
        add ssl.keystore.key "$key"
        add ssl.keystore.certificate.chain "$(cat "$keystore")"
    else
        add ssl.keystore.location "$keystore"
        [ -z "$password" ] || { add ssl.keystore.password "$password" && add ssl.truststore.password "$password"; }
    fi
    # The default is only for SSL listeners. Kafka ignores it on SASL_SSL, where the node would refuse it.
    client_auth=${KAFKA_TLS_CLIENT_AUTH:-$(value 'ssl\.client\.auth')}
    if used_protocols | grep -q ':ssl$'; then : "${client_auth:=required}"; fi
    [ -z "$client_auth" ] || add ssl.client.auth "$client_auth"
    for name in $(used_protocols | sed -nE 's/:(sasl_)?ssl$//p'); do
        client_auth=$(printenv "KAFKA_TLS_$(printf '%s' "$name" | tr '[:lower:]-' '[:upper:]_')_CLIENT_AUTH") || continue
        add "listener.name.$name.ssl.client.auth" "$client_auth"
    done
    bitnami_tls='' translated=yes
}

quoted() {
    printf '"%s"' "$(printf '%s' "$1" | sed 's/["\\]/\\&/g')"
}

# jaas MECHANISM LOGIN ACCEPTED prints a JAAS entry. LOGIN is its own, or empty. ACCEPTED are those that PLAIN lets in.
# A login is a line with a name, a blank and a password.
jaas() {
    if [ "$1" = PLAIN ]; then module=plain.Plain; else module=scram.Scram; fi
    printf 'org.apache.kafka.common.security.%sLoginModule required' "$module"
    [ -z "$2" ] || printf ' username=%s password=%s' "$(quoted "${2%% *}")" "$(quoted "${2#* }")"
    [ "$1" != PLAIN ] || printf '%s\n' "$3" | awk 'NF && !seen[$1]++' | while IFS= read -r login; do
        printf ' user_%s=%s' "${login%% *}" "$(quoted "${login#* }")"
    done
    echo ';'
}

# Sets the logins `clients`, `broker` and `controller`. Bitnami's default password is public, so a node borrows a client's login instead.
bitnami_find_logins() {
    clients=$(awk 'BEGIN {
        count = split(ENVIRON["KAFKA_CLIENT_USERS"], names, /[,; ]+/)
        if (split(ENVIRON["KAFKA_CLIENT_PASSWORDS"], passwords, /[,; ]+/) != count) exit 1
        for (i = 1; i <= count; i++) print names[i], passwords[i] }') ||
        refuse "KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS must have the same number of entries"
    broker=$(printf '%s\n' "$clients" | sed -n 1p)
    [ -z "${KAFKA_INTER_BROKER_PASSWORD:-}" ] || broker="${KAFKA_INTER_BROKER_USER:-user} $KAFKA_INTER_BROKER_PASSWORD"
    controller=$broker
    [ -z "${KAFKA_CONTROLLER_PASSWORD:-}" ] || controller="${KAFKA_CONTROLLER_USER:-controller_user} $KAFKA_CONTROLLER_PASSWORD"
}

# need_login LOGINS VARIABLE refuses to start without a login, and warns about a borrowed one.
need_login() {
    [ -n "$1" ] || refuse "listener $name has no login among the variables$bitnami_sasl; set $2, which has no default here"
    printenv "$2" > /dev/null || warn "$2 is not set, so the nodes log in to listener $name as ${1%% *}"
}

# The node creates the SCRAM users before it is ready. Their passwords stay out of its command line.
bitnami_declare_users() {
    scram_users=${final%.properties}-users.yaml count=0
    echo 'users:' > "$scram_users"
    while IFS= read -r login; do
        count=$((count + 1))
        export "DOHLE_SCRAM_PASSWORD_$count=${login#* }"
        printf '  %s: {password-env: DOHLE_SCRAM_PASSWORD_%d}\n' "$(quoted "${login%% *}")" "$count" >> "$scram_users"
    done <<END
$(printf '%s\n' "$1" | awk 'NF && !seen[$1]++')
END
}

# Turns the variables with logins into settings, unless those have a JAAS configuration.
bitnami_logins() {
    used_protocols | grep -q ':sasl_' || return 0
    ! setting '(listener\.name\.[^[:space:]=:]+\.)?sasl\.jaas\.config' "$final" > /dev/null || return 0
    case ${KAFKA_OPTS:-} in *java.security.auth.login.config*) return 0 ;; esac
    if file=$(bitnami_file kafka_jaas.conf); then
        export KAFKA_OPTS="${KAFKA_OPTS:-} -Djava.security.auth.login.config=$file"
        return
    fi
    [ -n "$bitnami_sasl" ] || return 0
    bitnami_find_logins
    setting 'sasl\.enabled\.mechanisms' "$final" > /dev/null || add sasl.enabled.mechanisms PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    mechanisms=$(value 'sasl\.enabled\.mechanisms' | tr ',' ' ') scram=''
    inter_broker=$(lower "$(value 'inter\.broker\.listener\.name')$(value 'security\.inter\.broker\.protocol')")
    for name in $(used_protocols | sed -n 's/:sasl_.*//p'); do
        own='' accepted=$clients
        if lower "$(value 'controller\.listener\.names')" | tr -d ' ' | tr ',' '\n' | grep -qxF -- "$name"; then
            [ "$(value 'sasl\.mechanism\.controller\.protocol')" = PLAIN ] ||
                refuse "KAFKA_CONTROLLER_PASSWORD needs KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN"
            need_login "$controller" KAFKA_CONTROLLER_PASSWORD
            add "listener.name.$name.sasl.enabled.mechanisms" PLAIN
            add "listener.name.$name.plain.sasl.jaas.config" "$(jaas PLAIN "$controller" "$controller")"
            continue
        elif [ "$name" = "$inter_broker" ]; then
            need_login "$broker" KAFKA_INTER_BROKER_PASSWORD
            own=$broker accepted=$(printf '%s\n' "$broker" "$clients")
        else
            need_login "$clients" KAFKA_CLIENT_PASSWORDS
        fi
        for mechanism in $mechanisms; do
            case $mechanism in PLAIN) ;; SCRAM-*) scram=${scram:-$clients} ;; *) continue ;; esac
            add "listener.name.$name.$(lower "$mechanism").sasl.jaas.config" "$(jaas "$mechanism" "$own" "$accepted")"
        done
        # SCRAM users can log in to every listener, so the brokers' user is created only if they need it.
        case $own:$(value 'sasl\.mechanism\.inter\.broker\.protocol') in ?*:SCRAM-*) scram=$accepted ;; esac
    done
    [ -z "$scram" ] || bitnami_declare_users "$scram"
    bitnami_sasl='' translated=yes
}

# Health checks give these files to Kafka's scripts.
bitnami_client_files() (
    umask 027
    protocol=$(used_protocols | sed -n "s/^$(lower "${KAFKA_CLIENT_LISTENER_NAME:-CLIENT}")://p" | tr '[:lower:]' '[:upper:]')
    server=$final mechanism=${KAFKA_CLIENT_SASL_MECHANISM:-$(value 'sasl\.enabled\.mechanisms' | sed 's/ *,.*//')}
    for final in "$bitnami_config/consumer.properties" "$bitnami_config/producer.properties"; do
        if [ -e "$final" ] || [ ! -w "$bitnami_config" ]; then continue; fi
        grep -aE '^ssl\.(key|truststore)' "$server" > "$final" || true
        [ -z "$protocol" ] || add security.protocol "$protocol"
        [ -n "${clients:-}" ] || continue
        add sasl.mechanism "$mechanism"
        add sasl.jaas.config "$(jaas "$mechanism" "$(printf '%s\n' "$clients" | sed -n 1p)" '')"
    done
)

bitnami_security() {
    translated=''
    bitnami_read_files
    bitnami_stores
    bitnami_logins
    [ -z "$translated" ] || bitnami_client_files
}

# They run before the server, and only once for a volume.
bitnami_init_scripts() {
    marker=$root/bitnami/kafka/.user_scripts_initialized
    set -- "$root"/docker-entrypoint-initdb.d/*.sh
    if [ ! -e "$1" ] || [ -e "$marker" ]; then return; fi
    for script; do
        if [ -x "$script" ]; then "$script"; else bash "$script"; fi || refuse "the init script $script failed"
    done
    touch "$marker" 2> /dev/null || warn "the init scripts will run again at the next start, because $marker cannot be written"
}
