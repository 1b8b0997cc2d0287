apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "dohle.configName" . }}
  labels: {{- include "dohle.labels" . | nindent 4 }}
  # The next upgrade must not delete it while pods still use it.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data: {{- include "dohle.files" . | nindent 2 }}
{{- /* Earlier charts had one ConfigMap with the release's name, which their pods need until they are replaced. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace .Release.Name }}
{{- if and (eq (dig "labels" "app.kubernetes.io/name" "" .metadata) "dohle") (not (dig "annotations" "helm.sh/resource-policy" "" .metadata)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}
  labels: {{- include "dohle.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson .data }}
{{- end }}
{{- end }}
