{{- $secrets := include "highwater.secrets" . | fromYaml }}
{{- range $part := list "tls" "sasl" "monitoring" }}
{{- $name := get $secrets $part }}
{{- if and $name (not (get $.Values $part).secret) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "highwater.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # as the volumes are kept
{{- if ne $part "monitoring" }}
immutable: true # A tool that cannot look up the present contents must fail, and not replace them.
{{- end }}
data:
  {{- with (lookup "v1" "Secret" $.Release.Namespace $name).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- include (eq $part "tls" | ternary "highwater.newCertificate" "highwater.newPassword") $ | nindent 2 }}
  {{- if eq $part "monitoring" }}
  username: {{ b64enc "metrics" }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
