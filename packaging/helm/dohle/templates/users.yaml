{{- with .Values.scram.secretName }}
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
              dohle cluster health -F /mnt/shared/config/admin.properties --wait 600
              for file in /mnt/users/*; do
                  dohle user set "${file##*/}" --mechanism SCRAM-SHA-512 --password-file "$file" -F /mnt/shared/config/admin.properties
              done
          {{- include "dohle.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            - {name: users, mountPath: /mnt/users}
            {{- include "dohle.mounts" $ | nindent 12 }}
      volumes:
        - {name: users, secret: {secretName: {{ quote . }}}}
        {{- include "dohle.volumes" $ | nindent 8 }}
{{- end }}
