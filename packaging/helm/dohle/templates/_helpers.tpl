{{- define "dohle.labels" -}}
app.kubernetes.io/name: dohle
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "dohle.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* A broker's node id is its ordinal, and a dedicated controller's is 1000 more. */}}
{{- define "dohle.voters" -}}
{{- $role := ternary "controller" "broker" (gt (int .Values.controllers.replicas) 0) }}
{{- $count := int .Values.controllers.replicas | default (ternary 3 1 (ge (int .Values.brokers.replicas) 3)) }}
{{- range $i := until $count }}
{{- if $i }},{{ end }}{{ add $i (ternary 1000 0 (eq $role "controller")) }}@{{ $.Release.Name }}-{{ $role }}-{{ $i }}.{{ include "dohle.domain" $ }}:9093
{{- end }}
{{- end }}

{{/* What the restricted pod security level demands. */}}
{{- define "dohle.podSecurity" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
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
- {name: config, configMap: {name: {{ .Release.Name }}}}
{{- with .Values.tls.secretName }}
- {name: tls, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- end }}
