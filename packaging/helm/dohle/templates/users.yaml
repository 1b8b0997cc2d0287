{{/* Stores what the nodes do not read from their files: SCRAM users, and min.insync.replicas after the first start. */}}
{{- $inSync := get .Values.settings "min.insync.replicas" }}
{{- if or .Values.scram.secretName $inSync }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-users
  labels: {{- include "dohle.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    spec:
      {{- include "dohle.podSecurity" $ | nindent 6 }}
      {{- include "dohle.scheduling" $ | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: users
          image: {{ quote $.Values.image }}
          command:
            - sh
            - -ec
            - |
              {{- with $inSync }}
              # It does not wait for a healthy cluster, because a lower value may be the cure for an unhealthy one.
              dohle cluster set {{ printf "min.insync.replicas=%s" (include "dohle.settingValue" .) | squote }} --timeout 600 -F /mnt/shared/config/admin.properties
              {{- end }}
              {{- if .Values.scram.secretName }}
              dohle cluster health -F /mnt/shared/config/admin.properties --wait 600
              for file in /mnt/users/*; do
                  dohle user set "${file##*/}" --mechanism SCRAM-SHA-512 --password-file "$file" -F /mnt/shared/config/admin.properties
              done
              {{- end }}
          {{- include "dohle.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            {{- if .Values.scram.secretName }}
            - {name: users, mountPath: /mnt/users}
            {{- end }}
            {{- include "dohle.mounts" $ | nindent 12 }}
      volumes:
        {{- with .Values.scram.secretName }}
        - {name: users, secret: {secretName: {{ quote . }}}}
        {{- end }}
        {{- include "dohle.volumes" $ | nindent 8 }}
{{- end }}
