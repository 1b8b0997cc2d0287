{{- define "dohle.labels" -}}
app.kubernetes.io/name: dohle
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "dohle.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* How many nodes vote. */}}
{{- define "dohle.voterCount" -}}
{{ int .Values.controllers.replicas | default (int .Values.controllers.combined) | default (ternary 3 1 (ge (int .Values.brokers.replicas) 3)) }}
{{- end }}

{{/* A broker's node id is its ordinal, and a dedicated controller's is 1000 more. */}}
{{- define "dohle.voters" -}}
{{- $role := ternary "controller" "broker" (gt (int .Values.controllers.replicas) 0) }}
{{- range $i := until (int (include "dohle.voterCount" .)) }}
{{- if $i }},{{ end }}{{ add $i (ternary 1000 0 (eq $role "controller")) }}@{{ $.Release.Name }}-{{ $role }}-{{ $i }}.{{ include "dohle.domain" $ }}:9093
{{- end }}
{{- end }}

{{/* The cluster id of the installed release; empty at the first install and under `helm template`. */}}
{{- define "dohle.installedClusterId" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-broker" .Release.Name) }}
{{- range (first .spec.template.spec.containers).env }}{{ if eq .name "CLUSTER_ID" }}{{ .value }}{{ end }}{{ end }}
{{- end }}
{{- end }}

{{/* 16 bytes in URL-safe Base64, which follow from the namespace and the name. */}}
{{- define "dohle.derivedClusterId" -}}
{{ printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | trunc 21 }}A
{{- end }}

{{- define "dohle.clusterId" -}}
{{ .Values.clusterId | default (include "dohle.installedClusterId" .) | default (include "dohle.derivedClusterId" .) }}
{{- end }}

{{/* Each configuration has its own ConfigMap, so that a pod which is not updated yet restarts with the one that fits it. */}}
{{- define "dohle.configName" -}}
{{ .Release.Name }}-{{ include "dohle.files" . | sha256sum | trunc 10 }}
{{- end }}

{{/* The memory limit of `brokers` or `controllers` in bytes; 0 without one. */}}
{{- define "dohle.memoryLimit" -}}
{{ include "dohle.bytes" (((.resources).limits).memory | default 0) }}
{{- end }}

{{/* A Kubernetes quantity as an integer. */}}
{{- define "dohle.bytes" -}}
{{- $text := toJson . | trimAll "\"" }}
{{- $unit := regexFind "(Ki|Mi|Gi|Ti|Pi|Ei|[mkMGTPE])$" $text }}
{{- $factors := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976 }}
{{- mulf (trimSuffix $unit $text) (get $factors $unit) | int64 }}
{{- end }}

{{/* A value of `settings`, which a properties file gives back unchanged. */}}
{{- define "dohle.settingValue" -}}
{{- if not (kindIs "float64" .) }}{{ regexReplaceAll "^ " (toString . | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" | replace "\t" "\\t" | replace "\f" "\\f") "\\ " }}
{{- else if eq . 9223372036854775807.0 }}9223372036854775807
{{- else if or (ge . 9007199254740992.0) (le . -9007199254740992.0) }}{{ fail (printf "settings: Helm rounds numbers as large as %.0f; put the value in quotes" .) }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end }}

{{/* What the restricted pod security level demands. */}}
{{- define "dohle.podSecurity" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- $assigned := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if kindIs "bool" .Values.assignedUserId }}{{ $assigned = .Values.assignedUserId }}{{ end }}
{{- if not $assigned }}{{ $context = merge $context (dict "runAsUser" 1000 "fsGroup" 1000) }}{{ end }}
securityContext: {{ toJson (mergeOverwrite $context (deepCopy (.Values.podSecurityContext | default dict))) }}
{{- end }}

{{- define "dohle.scheduling" -}}
{{ toYaml (pick .Values "nodeSelector" "tolerations" "affinity" "imagePullSecrets") }}
{{- end }}

{{- define "dohle.containerSecurity" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- define "dohle.mounts" -}}
- {name: config, mountPath: /mnt/shared/config}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/kafka/secrets}
{{- end }}
{{- end }}

{{- define "dohle.volumes" -}}
- {name: config, configMap: {name: {{ include "dohle.configName" . }}}}
{{- with .Values.tls.secretName }}
- {name: tls, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- end }}
