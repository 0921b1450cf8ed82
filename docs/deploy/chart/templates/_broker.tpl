{{/*
The settings that are the same on every broker. They are an annotation of the pod, so that a change starts a rollout,
and a container that restarts before its turn keeps its settings.
*/}}
{{- define "highwater.properties" -}}
{{- $v := .Values }}
{{- $secrets := include "highwater.secrets" . | fromYaml }}
{{- $own := dict "num.shards" $v.shards "logging.format" "json" }}
{{- if $secrets.tls }}
{{- $_ := set $own "ssl.keystore.location" "/etc/highwater/tls.crt" }}
{{- $_ := set $own "ssl.key.location" "/etc/highwater/tls.key" }}
{{- $_ := set $own "ssl.truststore.location" "/etc/highwater/ca.crt" }}
{{- end }}
{{- if $v.external.tlsSecret }}
{{- $_ := set $own "listener.name.external.ssl.keystore.location" "/etc/highwater/external.crt" }}
{{- $_ := set $own "listener.name.external.ssl.key.location" "/etc/highwater/external.key" }}
{{- end }}
{{- if $secrets.sasl }}
{{- $_ := set $own "sasl.bootstrap.user" $v.sasl.user }}
{{- $_ := set $own "sasl.bootstrap.password.file" "/etc/highwater/password" }}
{{- if $v.sasl.acls }}
{{- $_ := set $own "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }}
{{- $_ := set $own "super.users" (list (print "User:" $v.sasl.user) (get $v.config "super.users") | compact | join ";") }}
{{- end }}
{{- end }}
{{- if $secrets.monitoring }}
{{- $_ := set $own "http.metrics.password.file" "/etc/highwater/metrics-password" }}
{{- end }}
{{- range $key, $value := $v.config }}
{{- if not (hasKey $own $key) }}
{{- $_ := set $own $key $value }}
{{- else if eq $key "logging.format" }}
{{- $_ := set $own $key $value }}
{{- else if ne $key "super.users" }}
{{- fail (printf "config: the chart sets %s from its other values, so remove it" $key) }}
{{- end }}
{{- end }}
{{- range $key, $value := $own }}
{{- /* toJson writes a large number without an exponent. */}}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace `\` `\\` }}
{{- end }}
{{- end }}

{{/* The suffix of the claim and of the directory of the volume with this index. */}}
{{- define "highwater.volumeSuffix" }}{{ if . }}-{{ . }}{{ end }}{{ end }}

{{/* The settings that depend on the pod. The variable ID must be defined before them. */}}
{{- define "highwater.brokerEnv" -}}
{{- $v := .Values }}
{{- $secrets := include "highwater.secrets" . | fromYaml }}
{{- $host := printf "%s-$(ID).$(NAMESPACE).svc" .Release.Name }}
{{- $protocol := include "highwater.protocol" . }}
{{- $listeners := list "INTERNAL://:9092" "CONTROLLER://:9093" }}
{{- $advertised := list (printf "INTERNAL://%s:9092" $host) (printf "CONTROLLER://%s:9093" $host) }}
{{- $protocols := list (print "INTERNAL:" $protocol) ($secrets.tls | empty | ternary "CONTROLLER:PLAINTEXT" "CONTROLLER:SSL") }}
{{- with $v.external.address }}
{{- $listeners = append $listeners "EXTERNAL://:9094" }}
{{- $advertised = append $advertised (print "EXTERNAL://" . | replace "{id}" "$(ID)" | replace "{nodeIP}" "$(NODE_IP)") }}
{{- $protocols = append $protocols (print "EXTERNAL:" $protocol) }}
{{- end }}
{{- if $v.portForward }}
{{- /* The tunnel is encrypted, and the certificate is not valid for the loopback address. */}}
{{- $listeners = append $listeners "FORWARDED://127.0.0.1:4$(ID)92" }}
{{- $protocols = append $protocols ($secrets.sasl | empty | ternary "FORWARDED:PLAINTEXT" "FORWARDED:SASL_PLAINTEXT") }}
{{- end }}
{{- $voters := list }}
{{- range until (int $v.voters) }}
{{- $voters = append $voters (printf "%d@%s-%d.$(NAMESPACE).svc:9093" . $.Release.Name .) }}
{{- end }}
{{- $dirs := list }}
{{- range until (int $v.storage.volumes) }}
{{- $dirs = append $dirs (print "/var/lib/highwater" (include "highwater.volumeSuffix" .)) }}
{{- end -}}
- name: NAMESPACE
  valueFrom:
    fieldRef: {fieldPath: metadata.namespace}
{{- if contains "{nodeIP}" ($v.external.address | default "") }}
- name: NODE_IP
  valueFrom:
    fieldRef: {fieldPath: status.hostIP}
{{- end }}
- name: HIGHWATER_NODE_ID
  value: $(ID)
- name: HIGHWATER_CONTROLLER_QUORUM_VOTERS
  value: {{ join "," $voters }}
- name: HIGHWATER_LISTENERS
  value: {{ join "," $listeners }}
- name: HIGHWATER_ADVERTISED_LISTENERS
  value: {{ join "," $advertised | quote }}
- name: HIGHWATER_LISTENER_SECURITY_PROTOCOL_MAP
  value: {{ join "," $protocols }}
- name: HIGHWATER_LOG_DIRS
  value: {{ join "," $dirs }}
{{- if $secrets.tls }}
- name: HIGHWATER_SSL_BROKER_CERTIFICATE_NAME
  value: {{ .Release.Name }}.$(NAMESPACE).svc
{{- end }}
{{- if $v.racks.enabled }}
- name: HIGHWATER_BROKER_RACK
  valueFrom:
    fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
{{- end }}
{{- if or $secrets.tls $secrets.sasl }}
{{ include "highwater.clientEnv" . }}
{{- end }}
{{- with $v.env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The volume "config" of a broker. The kubelet updates its files when a Secret changes. */}}
{{- define "highwater.brokerVolume" -}}
{{- $secrets := include "highwater.secrets" . | fromYaml -}}
- name: config
  projected:
    sources:
      - downwardAPI:
          items:
            - path: server.properties
              fieldRef: {fieldPath: "metadata.annotations['highwater/server.properties']"}
      {{- with $secrets.tls }}
      - secret:
          name: {{ quote . }}
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
      {{- include "highwater.caSource" $ | nindent 6 }}
      {{- end }}
      {{- with .Values.external.tlsSecret }}
      - secret:
          name: {{ quote . }}
          items: [{key: tls.crt, path: external.crt}, {key: tls.key, path: external.key}]
      {{- end }}
      {{- with $secrets.sasl }}
      - secret:
          name: {{ quote . }}
          items: [{key: password, path: password}]
      {{- end }}
      {{- with $secrets.monitoring }}
      - secret:
          name: {{ quote . }}
          items: [{key: password, path: metrics-password}]
      {{- end }}
{{- end }}

{{/* The external port of a broker. It takes a list of the address and the broker's ID. */}}
{{- define "highwater.externalPort" -}}
{{ first . | replace "{id}" (last . | toString) | splitList ":" | last }}
{{- end }}
