{{- /* The container of one step of a backup. It takes a list of the context and the arguments. */}}
{{- define "highwater.backupStep" -}}
{{- $ := first . }}
{{- $args := rest . }}
{{- $backup := $.Values.backup }}
{{- with $backup.endpoint }}{{ $args = concat $args (list "--endpoint" .) }}{{ end }}
{{- with $backup.region }}{{ $args = concat $args (list "--region" .) }}{{ end -}}
- name: {{ first $args }}
  {{- include "highwater.container" $ | nindent 2 }}
  args: {{ prepend $args "backup" | toJson }}
  env: {{- include "highwater.clientEnv" $ | nindent 4 }}
  {{- with $backup.credentialsSecret }}
  envFrom: [{secretRef: {name: {{ quote . }}}}]
  {{- end }}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  volumeMounts:
    - {name: config, mountPath: /etc/highwater, readOnly: true}
    - {name: tmp, mountPath: /tmp}
    {{- if $backup.claim }}
    - name: backups # The kubelet creates the directory.
      mountPath: {{ trimPrefix "file://" $backup.url }}
      subPath: {{ base $backup.url | quote }}
    {{- end }}
{{- end }}

{{- with $url := .Values.backup.url }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.Release.Name }}-backup
  labels: {{- include "highwater.labels" $ | nindent 4 }}
spec:
  schedule: {{ quote $.Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2 # A repeated backup continues the interrupted one.
      activeDeadlineSeconds: {{ int64 $.Values.backup.timeoutSeconds }}
      template:
        metadata:
          labels:
            {{- include "highwater.labels" $ | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "highwater.podSpec" $ | nindent 10 }}
          restartPolicy: Never
          {{- with $.Values.backup.serviceAccountName }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          # Old backups are pruned only after a complete new one.
          initContainers:
            {{- include "highwater.backupStep" (list $ "create" "--to" $url "-b" (include "highwater.bootstrap" $)) | nindent 12 }}
          containers:
            {{- include "highwater.backupStep" (list $ "prune" "--from" $url "--keep-last" (int64 $.Values.backup.keepLast | toString)) | nindent 12 }}
          volumes:
            {{- include "highwater.clientVolume" $ | nindent 12 }}
            - {name: tmp, emptyDir: {}}
            {{- with $.Values.backup.claim }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
{{- end }}
