# This Service leads to any broker that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | nindent 4 }}
spec:
  selector: {{- include "highwater.brokerLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
---
# This Service lists all pods in DNS, for example for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-brokers
  labels: {{- include "highwater.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "highwater.brokerLabels" . | nindent 4 }}
  ports:
    - {name: http, port: 9644}
{{- range $id := until (int .Values.replicas) }}
---
# Broker {{ $id }} keeps this address when its pod is replaced, so a cached DNS response stays right.
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $id }}
  labels: {{- include "highwater.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true # Brokers must find each other to become ready.
  selector: {statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ $id }}}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
{{- with $address := $.Values.external.address }}
{{- $port := include "highwater.externalPort" (list $address $id) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-external-{{ $id }}
  labels: {{- include "highwater.labels" $ | nindent 4 }}
  {{- with $.Values.external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{id}" (toString $id) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $.Values.external.type }}
  publishNotReadyAddresses: true # A broker can lead partitions before its pod is ready.
  selector: {statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ $id }}}
  ports:
    - name: kafka
      port: {{ $port }}
      targetPort: 9094
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
{{- end }}
