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
