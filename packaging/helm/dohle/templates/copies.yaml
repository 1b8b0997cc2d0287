{{/* A running backup, and a running mirror. `--reuse-values` from an earlier chart has neither key. */}}
{{- range $kind, $key := dict "backup" "url" "mirror" "from" }}
{{- $copy := get $.Values $kind | default dict }}
{{- if and $copy.url $copy.claimName }}{{ fail "set either backup.url or backup.claimName" }}{{ end }}
{{- if and $copy.claimName (or $copy.endpoint $copy.region $copy.secretName) }}{{ fail "backup.endpoint, backup.region and backup.secretName need backup.url" }}{{ end }}
{{- if or (get $copy $key) $copy.claimName }}
{{- $command := list "dohle" "mirror" "run" "--from" $copy.from }}
{{- $files := $copy.secretName }}
{{- if eq $kind "backup" }}
{{- $command = list "dohle" "backup" "create" ($copy.url | default "/mnt/backup/archive") "--follow" }}
{{- $files = $copy.keySecretName }}
{{- with $copy.endpoint }}{{ $command = concat $command (list "--s3-endpoint" .) }}{{ end }}
{{- if $files }}{{ $command = concat $command (list "--key-file" "/mnt/secret/key.pem") }}{{ end }}
{{- else if $files }}
{{- $command = concat $command (list "--from-config" "/mnt/secret/client.properties") }}
{{- end }}
{{- $command = concat $command (list "-F" "/mnt/shared/config/admin.properties" "--metrics-file" "/mnt/status/metrics") ($copy.args | default list) }}
{{- /* With the nodes' labels, their Service would select this pod too. */}}
{{- $labels := dict "app.kubernetes.io/name" (print "dohle-" $kind) "app.kubernetes.io/instance" $.Release.Name }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-{{ $kind }}
  labels: {{ toJson $labels }}
spec:
  replicas: 1
  # An archive takes one backup at a time.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
    spec:
      {{- include "dohle.podSecurity" $ | nindent 6 }}
      {{- include "dohle.scheduling" $ | nindent 6 }}
      {{- with $.Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: {{ $kind }}
          image: {{ quote $.Values.image }}
          command: {{ toJson $command }}
          env:
            - {name: DOHLE_CLIENT_CONFIG, value: /mnt/shared/config/admin.properties}
            {{- with $copy.region }}
            - {name: AWS_REGION, value: {{ quote . }}}
            {{- end }}
          {{- if and $copy.url $copy.secretName }}
          envFrom: [{secretRef: {name: {{ quote $copy.secretName }}}}]
          {{- end }}
          {{- with $copy.staleSeconds }}
          readinessProbe:
            timeoutSeconds: 10
            exec:
              command:
                - sh
                - -ec
                - |
                  grep -q '^dohle_copy_stopped.* 0$' /mnt/status/metrics
                  last=$(sed -n 's/^dohle_copy_last_success.* //p' /mnt/status/metrics)
                  [ $(($(date +%s) - last)) -le {{ int . }} ]
          {{- end }}
          resources: {{ toJson ($copy.resources | default dict) }}
          {{- include "dohle.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            - {name: status, mountPath: /mnt/status}
            {{- if $files }}
            - {name: secret, mountPath: /mnt/secret}
            {{- end }}
            {{- if $copy.claimName }}
            - {name: archive, mountPath: /mnt/backup}
            {{- end }}
            {{- include "dohle.mounts" $ | nindent 12 }}
      volumes:
        - {name: status, emptyDir: {}}
        {{- with $files }}
        - {name: secret, secret: {secretName: {{ quote . }}}}
        {{- end }}
        {{- with $copy.claimName }}
        - {name: archive, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- include "dohle.volumes" $ | nindent 8 }}
{{- else if compact (values $copy) }}
{{- fail (printf "the other values of %s need %s.%s; to stop it, set %s=null" $kind $kind $key $kind) }}
{{- end }}
{{- end }}
