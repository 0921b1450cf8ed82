{{/* The labels of the release's objects. */}}
{{- define "highwater.labels" -}}
app.kubernetes.io/name: highwater
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels that select the brokers, and not the jobs. */}}
{{- define "highwater.brokerLabels" -}}
{{ include "highwater.labels" . }}
app.kubernetes.io/component: broker
{{- end }}

{{/* The fields that the pods of brokers and jobs have in common. */}}
{{- define "highwater.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers have in common. */}}
{{- define "highwater.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The security protocol of the listeners for clients. */}}
{{- define "highwater.protocol" -}}
{{- $secrets := include "highwater.secrets" . | fromYaml -}}
{{ if $secrets.sasl }}SASL_{{ end }}{{ if $secrets.tls }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/*
The bootstrap addresses. The Service of the release would not do: it has no endpoint once all disks are full, although
the brokers still serve reads and deletions.
*/}}
{{- define "highwater.bootstrap" -}}
{{- range until (int .Values.voters) }}{{ if . }},{{ end }}{{ $.Release.Name }}-{{ . }}.{{ $.Release.Namespace }}.svc:9092{{ end }}
{{- end }}

{{/* The strongest mechanism with which the administrator can log in. */}}
{{- define "highwater.mechanism" -}}
{{- $config := .Values.config | default dict }}
{{- $enabled := coalesce (get $config "listener.name.internal.sasl.enabled.mechanisms") (get $config "sasl.enabled.mechanisms") "SCRAM-SHA-512" | toString }}
{{- $usable := regexFindAll "SCRAM-SHA-512|SCRAM-SHA-256|PLAIN" (upper $enabled) -1 }}
{{- if not $usable }}
{{- fail (printf "config: sasl.enabled.mechanisms is %s, but the jobs log in with a password: add SCRAM-SHA-512" $enabled) }}
{{- end }}
{{- sortAlpha $usable | last }}
{{- end }}

{{/* The environment with which commands connect as the administrator. It needs highwater.caSource. */}}
{{- define "highwater.clientEnv" -}}
{{- $secrets := include "highwater.secrets" . | fromYaml -}}
- name: HIGHWATER_CLIENT_SECURITY_PROTOCOL
  value: {{ include "highwater.protocol" . }}
{{- if $secrets.tls }}
- name: HIGHWATER_CLIENT_SSL_TRUSTSTORE_LOCATION
  value: /etc/highwater/ca.crt
{{- end }}
{{- with $secrets.sasl }}
- name: HIGHWATER_CLIENT_SASL_MECHANISM
  value: {{ include "highwater.mechanism" $ }}
- name: HIGHWATER_CLIENT_SASL_USERNAME
  value: {{ $.Values.sasl.user | quote }}
- name: HIGHWATER_CLIENT_SASL_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: password}
{{- end }}
{{- end }}

{{/* The source of ca.crt in a projected volume. */}}
{{- define "highwater.caSource" -}}
{{- $secrets := include "highwater.secrets" . | fromYaml -}}
- secret:
    name: {{ .Values.tls.caSecret | default $secrets.tls | quote }}
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}

{{/* The volume "config" of a job that is a client. It gets no private key. */}}
{{- define "highwater.clientVolume" -}}
{{- $secrets := include "highwater.secrets" . | fromYaml -}}
- name: config
{{- if $secrets.tls }}
  projected:
    sources: {{- include "highwater.caSource" . | nindent 6 }}
{{- else }}
  emptyDir: {}
{{- end }}
{{- end }}
