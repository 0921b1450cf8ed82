{{/* The parts, of "tls" and "sasl", whose Secrets the chart generates, as a list with commas. */}}
{{- define "highwater.generated" -}}
{{- $parts := list }}
{{- range list "tls" "sasl" }}
{{- $values := get $.Values . }}
{{- if and $values.generate (not $values.secret) }}{{ $parts = append $parts . }}{{ end }}
{{- end }}
{{- join "," $parts }}
{{- end }}

{{/*
The names of the Secrets in use, as YAML. One is empty if its feature is off. The check runs before the generated ones
exist, so it gets a single Secret with such contents instead.
*/}}
{{- define "highwater.secrets" -}}
{{- $v := .Values }}
{{- $sasl := or $v.sasl.secret $v.sasl.generate }}
{{- range $part, $suffix := dict "tls" "tls" "sasl" "admin" "monitoring" "metrics" }}
{{- $values := get $v $part }}
{{- $generate := eq $part "monitoring" | ternary $sasl $values.generate }}
{{ $part }}: {{ $values.secret | default (empty $generate | ternary "" (printf "%s-%s" $.Release.Name ($.isCheck | empty | ternary $suffix "check"))) | quote }}
{{- end }}
{{- end }}

{{/* The data of a new Secret with the brokers' certificate. The authority's key is dropped, so it can issue no other. */}}
{{- define "highwater.newCertificate" -}}
{{- $name := printf "%s.%s.svc" .Release.Name .Release.Namespace }}
{{- $ca := genCA (printf "%s authority" .Release.Name) 3651 }}
{{- $certificate := genSignedCert .Release.Name nil (list $name (printf "*.%s.svc" .Release.Namespace)) 3650 $ca -}}
ca.crt: {{ b64enc $ca.Cert }}
tls.crt: {{ b64enc $certificate.Cert }}
tls.key: {{ b64enc $certificate.Key }}
{{- end }}

{{/* The data of a new Secret with a password. */}}
{{- define "highwater.newPassword" -}}
password: {{ randAlphaNum 32 | b64enc }}
{{- end }}
