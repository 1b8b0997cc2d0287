{{- if (.Values.console).enabled }}
{{- $labels := include "dohle.labels" . }}
{{- $console := .Values.console }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-console
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson (($console.service).annotations | default dict) }}
spec:
  type: {{ ($console.service).type | default "ClusterIP" }}
  # No pod is ready without a quorum leader, which is when the console is needed most.
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: https, port: 9645, targetPort: console, appProtocol: https}
{{- if ($console.ingress).host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .Release.Name }}-console
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson (mergeOverwrite (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS" "nginx.ingress.kubernetes.io/proxy-body-size" "2m") ($console.ingress.annotations | default dict)) }}
spec:
  {{- with $console.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote $console.ingress.host }}]
      {{- with $console.ingress.tlsSecretName }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote $console.ingress.host }}
      http:
        paths:
          - path: {{ $console.path | default "" | trimSuffix "/" | default "/" | quote }}
            pathType: Prefix
            backend: {service: {name: {{ .Release.Name }}-console, port: {name: https}}}
{{- end }}
{{- end }}
