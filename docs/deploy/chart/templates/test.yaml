apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-verify
  labels:
    {{- include "highwater.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "highwater.podSpec" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: verify
      {{- include "highwater.container" . | nindent 6 }}
      args: [verify, -b, {{ include "highwater.bootstrap" . | quote }}, --duration, {{ .Values.test.duration }}, --dir, /tmp]
      env: {{- include "highwater.clientEnv" . | nindent 8 }}
      resources:
        requests: {cpu: 100m, memory: 256Mi}
      volumeMounts:
        - {name: config, mountPath: /etc/highwater, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    {{- include "highwater.clientVolume" . | nindent 4 }}
    - {name: tmp, emptyDir: {}}
