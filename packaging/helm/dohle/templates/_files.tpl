{{/* The files in /mnt/shared/config. */}}
{{- define "dohle.files" -}}
server.properties: | {{- include "dohle.serverProperties" . | trimPrefix "\n" | nindent 2 }}
admin.properties: | {{- include "dohle.adminProperties" . | nindent 2 }}
dohle-variables.sh: | {{- include "dohle.variables" . | nindent 2 }}
start: | {{- include "dohle.start" . | nindent 2 }}
{{- with (.Values.declare).file }}
declare.yaml: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "dohle.serverProperties" -}}
{{- $nodes := ternary "SSL" "PLAINTEXT" (ne .Values.tls.secretName "") }}
{{- $clients := ternary "SASL_SSL" $nodes (ne .Values.scram.secretName "") }}
{{- $copies := min 3 .Values.brokers.replicas }}
{{- $inSync := max 1 (sub $copies 1) }}
{{- $all := dict
    "controller.quorum.voters" (include "dohle.voters" .)
    "controller.listener.names" "CONTROLLER"
    "inter.broker.listener.name" "INTERNAL"
    "listener.security.protocol.map" (printf "INTERNAL:%s,CONTROLLER:%s,CLIENT:%s,EXTERNAL:%s" $nodes $nodes $clients $clients)
    "log.dirs" "/var/lib/kafka/data/log"
    "default.replication.factor" $copies
    "min.insync.replicas" $inSync
    "offsets.topic.replication.factor" $copies
    "transaction.state.log.replication.factor" $copies
    "transaction.state.log.min.isr" $inSync
    "share.coordinator.state.topic.replication.factor" $copies
    "share.coordinator.state.topic.min.isr" $inSync
    "dohle.http.listener" "[::]:9644"
    "dohle.console.enable" "false" }}
{{- if .Values.tls.secretName }}
{{- $all = merge $all (dict
    "config.providers" "secret"
    "config.providers.secret.class" "org.apache.kafka.common.config.provider.DirectoryConfigProvider"
    "config.providers.secret.param.allowed.paths" "/etc/kafka/secrets"
    "ssl.keystore.type" "PEM"
    "ssl.keystore.key" "${secret:/etc/kafka/secrets:tls.key}"
    "ssl.keystore.certificate.chain" "${secret:/etc/kafka/secrets:tls.crt}"
    "ssl.truststore.type" "PEM"
    "ssl.truststore.location" "/etc/kafka/secrets/ca.crt"
    "listener.name.internal.ssl.client.auth" "required"
    "listener.name.controller.ssl.client.auth" "required") }}
{{- end }}
{{- if .Values.scram.secretName }}
{{- $_ := set $all "sasl.enabled.mechanisms" "SCRAM-SHA-512" }}
{{- range list "client" "external" }}
{{- $_ := set $all (printf "listener.name.%s.scram-sha-512.sasl.jaas.config" .) "org.apache.kafka.common.security.scram.ScramLoginModule required;" }}
{{- end }}
{{- else if .Values.tls.secretName }}
{{- $_ := set $all "ssl.client.auth" "required" }}
{{- if .Values.external.hosts }}
{{- $_ := set $all "listener.name.external.ssl.client.auth" (ternary "requested" "required" (not (empty .Values.external.allowAnonymous))) }}
{{- end }}
{{- end }}
{{- if (.Values.registry).enabled }}
{{- $_ := set $all "dohle.registry.security.listener.name" "CLIENT" }}
{{- end }}
{{- if (.Values.console).enabled }}
{{- $path := printf "%s/" (.Values.console.path | default "" | trimSuffix "/") }}
{{- $all = mergeOverwrite $all (dict
    "dohle.console.enable" "true"
    "dohle.console.https.listener" "[::]:9645"
    "dohle.console.listener.name" "CLIENT"
    "dohle.console.base.path" $path
    "dohle.console.cluster.name" (.Values.console.clusterName | default .Release.Name)
    "dohle.console.trusted.proxies" (join "," .Values.console.trustedProxies)) }}
{{- if and (.Values.console.ingress).host (get .Values.settings "dohle.console.oidc.client.id") }}
{{- $_ := set $all "dohle.console.oidc.redirect.url" (printf "https://%s%s" .Values.console.ingress.host $path) }}
{{- end }}
{{- end }}
{{- if .Values.tier.url }}
{{- $all = merge $all (dict
    "dohle.tier.url" .Values.tier.url
    "dohle.tier.s3.endpoint" .Values.tier.endpoint
    "dohle.tier.s3.region" .Values.tier.region
    "rlmm.config.remote.log.metadata.topic.replication.factor" $copies
    "rlmm.config.remote.log.metadata.topic.min.isr" $inSync) }}
{{- end }}
{{- range $name, $value := .Values.settings }}{{ $_ := set $all $name $value }}{{ end }}
{{- range $name, $value := $all }}
{{ $name }}={{ include "dohle.settingValue" $value }}
{{- end }}
{{- end }}

{{/* The client settings of `dohle` commands in a pod. */}}
{{- define "dohle.adminProperties" -}}
bootstrap.servers={{ range $i := until (int (min 3 .Values.brokers.replicas)) }}{{ if $i }},{{ end }}{{ $.Release.Name }}-broker-{{ $i }}.{{ include "dohle.domain" $ }}:9091{{ end }}
{{- if .Values.tls.secretName }}
security.protocol=SSL
ssl.ca.location=/etc/kafka/secrets/ca.crt
ssl.certificate.location=/etc/kafka/secrets/tls.crt
ssl.key.location=/etc/kafka/secrets/tls.key
{{- end }}
{{- end }}

{{- define "dohle.variables" -}}
# Exports this pod's variables. `start` and /etc/kafka/docker/run source it, with $config set to its directory.
ordinal=${POD_NAME##*-}
host=$POD_NAME.{{ include "dohle.domain" . }}
log_dir=/var/lib/kafka/data/log
if [ "$ROLE" = controller ]; then
    KAFKA_NODE_ID=$((ordinal + 1000)) KAFKA_PROCESS_ROLES=controller memory={{ include "dohle.memoryLimit" .Values.controllers }}
    KAFKA_LISTENERS=CONTROLLER://:9093 KAFKA_ADVERTISED_LISTENERS=CONTROLLER://$host:9093
else
    KAFKA_NODE_ID=$ordinal KAFKA_PROCESS_ROLES=broker memory={{ include "dohle.memoryLimit" .Values.brokers }}
    KAFKA_LISTENERS=INTERNAL://:9091,CLIENT://:9092 KAFKA_ADVERTISED_LISTENERS=INTERNAL://$host:9091,CLIENT://$host:9092
    case ",{{ include "dohle.voters" . }}" in *",$ordinal@"*)
        KAFKA_PROCESS_ROLES=broker,controller
        KAFKA_LISTENERS=$KAFKA_LISTENERS,CONTROLLER://:9093 KAFKA_ADVERTISED_LISTENERS=$KAFKA_ADVERTISED_LISTENERS,CONTROLLER://$host:9093
    esac
    {{- if (.Values.registry).enabled }}
    export KAFKA_DOHLE_REGISTRY_LISTENER='[::]:8081'
    {{- end }}
    {{- if (.Values.declare).file }}
    export DOHLE_DECLARE="$config/declare.yaml"
    {{- end }}
    {{- with .Values.external.hosts }}
    external=$(echo {{ join "," . }} | cut -d, -f$((ordinal + 1)))
    KAFKA_LISTENERS=$KAFKA_LISTENERS,EXTERNAL://:9094 KAFKA_ADVERTISED_LISTENERS=$KAFKA_ADVERTISED_LISTENERS,EXTERNAL://$external:9094
    {{- end }}
fi
export KAFKA_NODE_ID KAFKA_PROCESS_ROLES KAFKA_LISTENERS KAFKA_ADVERTISED_LISTENERS
{{- if not (hasKey .Values.settings "dohle.memory.max") }}

# A quarter of the limit is left for TLS, sockets, dirty pages and commands. A LimitRange sets a limit that the values do not show.
[ "$memory" != 0 ] || memory=$(cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null | grep -xE -m 1 '[0-9]{1,15}' || echo 0)
[ "$memory" = 0 ] || export KAFKA_DOHLE_MEMORY_MAX=$((memory / 4 * 3 > 67108864 ? memory / 4 * 3 : 67108864))
{{- end }}
{{- if not .Values.clusterId }}

# Earlier charts gave every release this cluster id, which `helm template` cannot look up. An empty volume takes it from the brokers.
earlier=5L6g3nShT-eMCtK--X86sw
if [ -e "$log_dir/meta.properties" ]; then
    if grep -qx "cluster.id=$earlier" "$log_dir/meta.properties"; then export CLUSTER_ID=$earlier; fi
elif [ "$CLUSTER_ID" != $earlier ] && [ -z "${DOHLE_BROKERS_ASKED:-}" ]; then
    export DOHLE_BROKERS_ASKED=1
    case $("${DOHLE:-dohle}" cluster describe --json --timeout 3 -F "$config/admin.properties" 2>/dev/null) in *"\"cluster\":\"$earlier\""*)
        export CLUSTER_ID=$earlier
    esac
fi
{{- end }}
{{- end }}

{{- define "dohle.start" -}}
set -eu
config=$(dirname "$0")
. "$config/dohle-variables.sh"
{{- if .Values.rackFromZone }}
[ "$ROLE" = controller ] || export KAFKA_BROKER_RACK="${ZONE:?the pod has no label topology.kubernetes.io/zone; enable PodTopologyLabelsAdmission}"
{{- end }}

# With other voters, this node could elect a leader that lacks committed metadata.
voters={{ regexReplaceAll "@[^,]*" (include "dohle.voters" .) "" }}
stored=$(grep -so '"voterId":[0-9]*' "$log_dir/__cluster_metadata-0/quorum-state" | cut -d: -f2 | sort -n | paste -sd, -)
if [ "${stored:-$voters}" != $voters ]; then
    echo "dohle: this cluster has the voters $stored, but the chart's values give $voters. The voters cannot change;" \
        "undo the change of controllers or brokers.replicas, and delete this pod" >&2
    exit 1
fi

# Empty voters form a cluster only if every broker is empty too. Those after the third are found by name, so that scaling restarts no pod.
if [ ! -e "$log_dir/meta.properties" ] && [ "$KAFKA_PROCESS_ROLES" != broker ]; then
    brokers= next={{ ternary 0 (int (include "dohle.voterCount" .)) (gt (int .Values.controllers.replicas) 0) }}
    while [ $next -lt {{ min 3 .Values.brokers.replicas }} ] || getent hosts {{ .Release.Name }}-broker-$next.{{ include "dohle.domain" . }} > /dev/null; do
        brokers=${brokers:+$brokers,}$next next=$((next + 1))
        [ $next -lt 1000 ] || break
    done
    export DOHLE_AWAIT_BROKERS=$brokers
fi
exec /etc/kafka/docker/run
{{- end }}
