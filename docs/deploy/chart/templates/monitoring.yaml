{{- $labels := merge (include "highwater.labels" . | fromYaml) (.Values.monitoring.labels | default dict) }}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "highwater.brokerLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: 15s
      {{- with (include "highwater.secrets" . | fromYaml).monitoring }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
      relabelings:
        # The rules and the dashboard need one job for each cluster, with a name that starts with "highwater".
        - {action: replace, targetLabel: job, replacement: highwater/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "monitoring/alerts.yml" | required "the chart lacks monitoring/alerts.yml: copy it with its symbolic links resolved" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-dashboard
  labels: {{- merge (dict) $labels (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
data:
  highwater.json: | {{- .Files.Get "monitoring/dashboard.json" | required "the chart lacks monitoring/dashboard.json: copy it with its symbolic links resolved" | nindent 4 }}
{{- end }}
