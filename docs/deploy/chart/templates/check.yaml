{{- $check := dict "Values" .Values "Release" .Release "isCheck" true }}
{{- if has (print .Release.Name "-check") (include "highwater.secrets" $check | fromYaml | values) }}
# This stands in for the generated Secrets, which Helm creates after the check. No broker accepts its contents.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-check
  labels: {{- include "highwater.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  {{- include "highwater.newCertificate" . | nindent 2 }}
  {{- include "highwater.newPassword" . | nindent 2 }}
---
{{- end }}
# The broker's own parser checks the settings and the Secrets before Helm creates or changes anything else.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-check
  labels: {{- include "highwater.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240 # The pod waits for a missing Secret or image.
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "highwater.labels" . | nindent 8 }}
        app.kubernetes.io/component: check
      annotations:
        highwater/server.properties: | {{- include "highwater.properties" . | trim | nindent 10 }}
    spec:
      {{- include "highwater.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "highwater.container" . | nindent 10 }}
          args: [config, check, /etc/highwater/server.properties, --strict]
          env:
            - {name: ID, value: {{ sub .Values.replicas 1 | quote }}} # A certificate that lists the brokers may lack a new one.
            {{- include "highwater.brokerEnv" $check | nindent 12 }}
          resources: # The limit is the brokers', because memory.max.bytes depends on it.
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: {{ .Values.resources.limits.memory | toJson }}}
          volumeMounts:
            - {name: config, mountPath: /etc/highwater, readOnly: true}
      volumes: {{- include "highwater.brokerVolume" $check | nindent 8 }}
