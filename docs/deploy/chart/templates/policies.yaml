{{- if .Values.disruptionBudget }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "highwater.brokerLabels" . | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "highwater.brokerLabels" . | nindent 6 }}
  ingress:
    - ports: [{port: 9092}, {{ if .Values.external.address }}{port: 9094}, {{ end }}{port: 9644}]
    - ports: [{port: 9093}] # Without TLS, any process that connects can vote.
      from:
        - podSelector:
            matchLabels: {{- include "highwater.brokerLabels" . | nindent 14 }}
{{- end }}
