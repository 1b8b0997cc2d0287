{{- if and .Values.scram.secretName (not .Values.tls.secretName) }}{{ fail "scram.secretName needs tls.secretName: without it the listeners between the nodes admit anybody" }}{{ end }}
{{- if and .Values.external.hosts (ne (len .Values.external.hosts) (int .Values.brokers.replicas)) }}{{ fail "external.hosts needs one name for each broker" }}{{ end }}
{{- if and (not .Values.tier.url) (or .Values.tier.endpoint .Values.tier.region .Values.tier.secretName) }}{{ fail "the other values of tier need tier.url" }}{{ end }}
{{- $reserved := list "listeners" "advertised.listeners" "listener.security.protocol.map" "controller.listener.names" "inter.broker.listener.name" "node.id" "process.roles" "log.dir" "log.dirs" "controller.quorum.voters" "dohle.http.listener" (ternary "config.providers" "" (ne .Values.tls.secretName "")) }}
{{- range $name, $value := .Values.settings }}
{{- if has $name $reserved }}{{ fail (printf "settings: the chart sets %s itself; remove it" $name) }}{{ end }}
{{- if and (hasSuffix ".replication.factor" $name) (gt (int $value) (int $.Values.brokers.replicas)) }}{{ fail (printf "settings: %s is above brokers.replicas" $name) }}{{ end }}
{{- end }}
{{- if and (get .Values.settings "authorizer.class.name") (not (get .Values.settings "super.users")) }}{{ fail "settings: authorizer.class.name needs super.users with the nodes' principal: the subject of their certificate, or User:ANONYMOUS without tls" }}{{ end }}
{{- $nodes := ternary "SSL" "PLAINTEXT" (ne .Values.tls.secretName "") }}
{{- $clients := ternary "SASL_SSL" $nodes (ne .Values.scram.secretName "") }}
{{- $copies := min 3 .Values.brokers.replicas }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "dohle.labels" . | nindent 4 }}
data:
  server.properties: |
    controller.quorum.voters={{ include "dohle.voters" . }}
    controller.listener.names=CONTROLLER
    inter.broker.listener.name=INTERNAL
    listener.security.protocol.map=INTERNAL:{{ $nodes }},CONTROLLER:{{ $nodes }},CLIENT:{{ $clients }},EXTERNAL:{{ $clients }}
    log.dirs=/var/lib/kafka/data/log
    default.replication.factor={{ $copies }}
    min.insync.replicas={{ max 1 (sub $copies 1) }}
    {{- range list "offsets.topic" "transaction.state.log" "share.coordinator.state.topic" }}
    {{ . }}.replication.factor={{ $copies }}
    {{- end }}
    {{- range list "transaction.state.log" "share.coordinator.state.topic" }}
    {{ . }}.min.isr={{ max 1 (sub $copies 1) }}
    {{- end }}
    dohle.http.listener=0.0.0.0:9644
    # A service mesh's sidecar would make every visitor look local.
    dohle.console.enable=false
    {{- if .Values.tls.secretName }}
    config.providers=secret
    config.providers.secret.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    config.providers.secret.param.allowed.paths=/etc/kafka/secrets
    ssl.keystore.type=PEM
    ssl.keystore.key=${secret:/etc/kafka/secrets:tls.key}
    ssl.keystore.certificate.chain=${secret:/etc/kafka/secrets:tls.crt}
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/kafka/secrets/ca.crt
    listener.name.internal.ssl.client.auth=required
    listener.name.controller.ssl.client.auth=required
    {{- end }}
    {{- if .Values.scram.secretName }}
    sasl.enabled.mechanisms=SCRAM-SHA-512
    {{- range list "client" "external" }}
    listener.name.{{ . }}.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
    {{- end }}
    {{- end }}
    {{- if .Values.tier.url }}
    dohle.tier.url={{ .Values.tier.url }}
    dohle.tier.s3.endpoint={{ .Values.tier.endpoint }}
    dohle.tier.s3.region={{ .Values.tier.region }}
    rlmm.config.remote.log.metadata.topic.replication.factor={{ $copies }}
    rlmm.config.remote.log.metadata.topic.min.isr={{ max 1 (sub $copies 1) }}
    {{- end }}
    {{- range $name, $value := .Values.settings }}
    {{ $name }}={{ if kindIs "float64" $value }}{{ int64 $value }}{{ else }}{{ toString $value | replace "\n" "\\n" }}{{ end }}
    {{- end }}
  # For `dohle ... -F /mnt/shared/config/admin.properties` in a pod.
  admin.properties: |
    bootstrap.servers={{ range $i := until (int $copies) }}{{ if $i }},{{ end }}{{ $.Release.Name }}-broker-{{ $i }}.{{ include "dohle.domain" $ }}:9091{{ end }}
    {{- if .Values.tls.secretName }}
    security.protocol=SSL
    ssl.ca.location=/etc/kafka/secrets/ca.crt
    ssl.certificate.location=/etc/kafka/secrets/tls.crt
    ssl.key.location=/etc/kafka/secrets/tls.key
    {{- end }}
  start: |
    set -eu
    ordinal=${POD_NAME##*-}
    host=$POD_NAME.{{ include "dohle.domain" . }}
    if [ "$ROLE" = controller ]; then
        exec /etc/kafka/docker/run KAFKA_NODE_ID=$((ordinal + 1000)) KAFKA_PROCESS_ROLES=controller \
            KAFKA_LISTENERS=CONTROLLER://:9093 KAFKA_ADVERTISED_LISTENERS="CONTROLLER://$host:9093"
    fi
    roles=broker listeners=INTERNAL://:9091,CLIENT://:9092 advertised=INTERNAL://$host:9091,CLIENT://$host:9092
    case ",{{ include "dohle.voters" . }}" in *",$ordinal@"*)
        roles=broker,controller listeners=$listeners,CONTROLLER://:9093 advertised=$advertised,CONTROLLER://$host:9093
    esac
    {{- with .Values.external.hosts }}
    set -- {{ join " " . }}
    shift "$ordinal"
    listeners=$listeners,EXTERNAL://:9094 advertised=$advertised,EXTERNAL://$1:9094
    {{- end }}
    {{- if .Values.rackFromZone }}
    export KAFKA_BROKER_RACK="${ZONE:?the pod has no label topology.kubernetes.io/zone; enable PodTopologyLabelsAdmission}"
    {{- end }}
    exec /etc/kafka/docker/run KAFKA_NODE_ID="$ordinal" KAFKA_PROCESS_ROLES=$roles \
        KAFKA_LISTENERS="$listeners" KAFKA_ADVERTISED_LISTENERS="$advertised"
