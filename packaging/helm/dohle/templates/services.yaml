{{- $labels := include "dohle.labels" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  # The voters must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- $labels | nindent 4 }}
spec:
  # No pod is ready without a quorum leader, but the brokers still serve their partitions.
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: tcp-kafka, port: 9092}
    {{- if (.Values.registry).enabled }}
    - {name: tcp-registry, port: 8081}
    {{- end }}
{{- range $i, $host := .Values.external.hosts }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-external-{{ $i }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson $.Values.external.annotations }}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-broker-{{ $i }}
  ports:
    - {name: tcp-kafka, port: 9094}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  endpoints:
    - {port: http, path: {{ .Values.serviceMonitor.path }}}
{{- end }}
