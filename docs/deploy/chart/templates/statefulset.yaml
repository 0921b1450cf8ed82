apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | nindent 4 }}
  annotations: # Helm compares the values of an upgrade with these.
    highwater/shards: {{ quote .Values.shards }}
    highwater/voters: {{ quote .Values.voters }}
spec:
  serviceName: {{ .Release.Name }}-brokers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # No broker is ready alone.
  minReadySeconds: 10 # Leaderships return to a restarted broker meanwhile.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "highwater.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "highwater.brokerLabels" . | nindent 8 }}
      annotations:
        highwater/server.properties: | {{- include "highwater.properties" . | trim | nindent 10 }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "highwater.podSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: 120
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- if .Values.onePerNode }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "highwater.brokerLabels" . | nindent 18 }}
      {{- end }}
      {{- if .Values.racks.enabled }}
      topologySpreadConstraints: # This also keeps brokers off nodes without a zone.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "highwater.brokerLabels" . | nindent 14 }}
      {{- end }}
      containers:
        - name: highwater
          {{- include "highwater.container" . | nindent 10 }}
          args: [serve, --config, /etc/highwater/server.properties]
          env:
            - name: ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            {{- include "highwater.brokerEnv" . | nindent 12 }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            {{- if .Values.external.address }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: http, containerPort: 9644}
          # A restarted pod is ready only once it is in sync and reachable, so that rollouts and evictions wait.
          startupProbe:
            httpGet: {path: /syncz, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 17280 # a day, to refill an empty volume
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 3
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/highwater, readOnly: true}
            - {name: state, mountPath: /var/lib/highwater-state}
            {{- range until (int .Values.storage.volumes) }}
            {{- $suffix := include "highwater.volumeSuffix" . }}
            - {name: data{{ $suffix }}, mountPath: /var/lib/highwater{{ $suffix }}}
            {{- end }}
      volumes: {{- include "highwater.brokerVolume" . | nindent 8 }}
        - {name: state, emptyDir: {}} # It has the cluster ID, so that emptied volumes do not form a new cluster.
  volumeClaimTemplates:
    {{- range until (int .Values.storage.volumes) }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data{{ include "highwater.volumeSuffix" . }}
        {{- with include "highwater.generated" $ }}
        annotations: # Kubernetes refuses to change this, so no tool turns these on or off in a running cluster.
          highwater/generated: {{ quote . }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $.Values.storage.size }}}
    {{- end }}
