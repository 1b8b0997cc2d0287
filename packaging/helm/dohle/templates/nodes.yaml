{{- range $role, $nodes := dict "broker" .Values.brokers "controller" .Values.controllers }}
{{- if $nodes.replicas }}
{{- $labels := printf "%s\napp.kubernetes.io/component: %s" (include "dohle.labels" $) $role }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- $labels | nindent 4 }}
  {{- with include "dohle.tlsDigests" (list $ $.Values.tls.secretName) }}
  annotations: {dohle/tls-digests: {{ quote . }}}
  {{- end }}
spec:
  serviceName: {{ $.Release.Name }}-nodes
  replicas: {{ $nodes.replicas }}
  # No pod is ready before a quorum has formed.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- with include "dohle.tlsDigests" (list $ $.Values.tls.secretName) }}
      # The nodes follow the Secret by themselves, but only a rolling update lets Helm wait for a step of a CA's rotation.
      annotations: {checksum/tls: {{ sha256sum . }}}
      {{- end }}
    spec:
      {{- include "dohle.podSecurity" $ | nindent 6 }}
      {{- include "dohle.scheduling" $ | nindent 6 }}
      {{- with $.Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ add $.Values.inSyncWaitSeconds 60 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ ternary "topology.kubernetes.io/zone" "kubernetes.io/hostname" $.Values.rackFromZone }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
      containers:
        - name: dohle
          image: {{ quote $.Values.image }}
          command: [sh, /mnt/shared/config/start]
          env:
            - {name: ROLE, value: {{ $role }}}
            - {name: CLUSTER_ID, value: {{ quote (include "dohle.clusterId" $) }}}
            - {name: DOHLE_CLIENT_CONFIG, value: /mnt/shared/config/admin.properties}
            - {name: DOHLE_SOCKET_DIR, value: /var/lib/kafka/data/log}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
          {{- with compact (list (ternary $.Values.tier.secretName "" (eq $role "broker")) ($.Values.console).secretName (ternary ($.Values.declare).secretName "" (eq $role "broker"))) }}
          envFrom:
            {{- range . }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          {{- end }}
          ports:
            - {name: http, containerPort: 9644}
            {{- if and ($.Values.registry).enabled (eq $role "broker") }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            {{- if and ($.Values.console).enabled (eq $role "broker") }}
            - {name: console, containerPort: 9645}
            {{- end }}
          # An empty voter serves no HTTP until all voters have started.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 1800}
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 10}
          # A rolling update stops this pod only when the previous one has caught up. Nothing can refuse the stop,
          # but the hook fails, and so causes an event, if clients will notice it.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    dohle cluster health --wait {{ int $.Values.inSyncWaitSeconds }}
                    exec dohle cluster health --timeout 5 --without $((${POD_NAME##*-} + {{ ternary 1000 0 (eq $role "controller") }}))
          resources: {{ toJson $nodes.resources }}
          {{- include "dohle.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- include "dohle.mounts" $ | nindent 12 }}
      volumes: {{- include "dohle.volumes" $ | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ $nodes.storage }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
{{- end }}
{{- end }}
