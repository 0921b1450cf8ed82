# Three brokers on Kubernetes 1.29 or later. Set the image and the sizes before applying it.
# It needs the Secrets highwater-tls, highwater-admin and highwater-metrics: see docs/operating/kubernetes.md.
# Clients in the cluster bootstrap from highwater-0.NAMESPACE.svc:9092, with SASL_SSL.
# Generated from the chart's defaults by: make system SUITE=deploy RUN=Chart ARGS=-update
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "highwater"
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: highwater
      app.kubernetes.io/instance: "highwater"
      app.kubernetes.io/component: broker
  ingress:
    - ports: [{port: 9092}, {port: 9644}]
    - ports: [{port: 9093}] # Without TLS, any process that connects can vote.
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: highwater
              app.kubernetes.io/instance: "highwater"
              app.kubernetes.io/component: broker
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "highwater"
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: highwater
      app.kubernetes.io/instance: "highwater"
      app.kubernetes.io/component: broker
---
# This Service leads to any broker that is ready.
apiVersion: v1
kind: Service
metadata:
  name: "highwater"
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  selector:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
    app.kubernetes.io/component: broker
  ports:
    - {name: kafka, port: 9092}
---
# This Service lists all pods in DNS, for example for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: highwater-brokers
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
    app.kubernetes.io/component: broker
  ports:
    - {name: http, port: 9644}
---
# Broker 0 keeps this address when its pod is replaced, so a cached DNS response stays right.
apiVersion: v1
kind: Service
metadata:
  name: highwater-0
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  publishNotReadyAddresses: true # Brokers must find each other to become ready.
  selector: {statefulset.kubernetes.io/pod-name: highwater-0}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
---
# Broker 1 keeps this address when its pod is replaced, so a cached DNS response stays right.
apiVersion: v1
kind: Service
metadata:
  name: highwater-1
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  publishNotReadyAddresses: true # Brokers must find each other to become ready.
  selector: {statefulset.kubernetes.io/pod-name: highwater-1}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
---
# Broker 2 keeps this address when its pod is replaced, so a cached DNS response stays right.
apiVersion: v1
kind: Service
metadata:
  name: highwater-2
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
spec:
  publishNotReadyAddresses: true # Brokers must find each other to become ready.
  selector: {statefulset.kubernetes.io/pod-name: highwater-2}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "highwater"
  labels:
    app.kubernetes.io/name: highwater
    app.kubernetes.io/instance: "highwater"
  annotations: # Helm compares the values of an upgrade with these.
    highwater/shards: "2"
    highwater/voters: "3"
spec:
  serviceName: highwater-brokers
  replicas: 3
  podManagementPolicy: Parallel # No broker is ready alone.
  minReadySeconds: 10 # Leaderships return to a restarted broker meanwhile.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: highwater
      app.kubernetes.io/instance: "highwater"
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: highwater
        app.kubernetes.io/instance: "highwater"
        app.kubernetes.io/component: broker
      annotations:
        highwater/server.properties: |
          authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
          http.metrics.password.file=/etc/highwater/metrics-password
          logging.format=json
          memory.max.bytes=75%
          num.shards=2
          sasl.bootstrap.password.file=/etc/highwater/password
          sasl.bootstrap.user=admin
          ssl.key.location=/etc/highwater/tls.key
          ssl.keystore.location=/etc/highwater/tls.crt
          ssl.truststore.location=/etc/highwater/ca.crt
          super.users=User:admin
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: highwater
                  app.kubernetes.io/instance: "highwater"
                  app.kubernetes.io/component: broker
      containers:
        - name: highwater
          image: "registry.example.com/highwater:VERSION"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [serve, --config, /etc/highwater/server.properties]
          env:
            - name: ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: HIGHWATER_NODE_ID
              value: $(ID)
            - name: HIGHWATER_CONTROLLER_QUORUM_VOTERS
              value: 0@highwater-0.$(NAMESPACE).svc:9093,1@highwater-1.$(NAMESPACE).svc:9093,2@highwater-2.$(NAMESPACE).svc:9093
            - name: HIGHWATER_LISTENERS
              value: INTERNAL://:9092,CONTROLLER://:9093,FORWARDED://127.0.0.1:4$(ID)92
            - name: HIGHWATER_ADVERTISED_LISTENERS
              value: "INTERNAL://highwater-$(ID).$(NAMESPACE).svc:9092,CONTROLLER://highwater-$(ID).$(NAMESPACE).svc:9093"
            - name: HIGHWATER_LISTENER_SECURITY_PROTOCOL_MAP
              value: INTERNAL:SASL_SSL,CONTROLLER:SSL,FORWARDED:SASL_PLAINTEXT
            - name: HIGHWATER_LOG_DIRS
              value: /var/lib/highwater
            - name: HIGHWATER_SSL_BROKER_CERTIFICATE_NAME
              value: highwater.$(NAMESPACE).svc
            - name: HIGHWATER_CLIENT_SECURITY_PROTOCOL
              value: SASL_SSL
            - name: HIGHWATER_CLIENT_SSL_TRUSTSTORE_LOCATION
              value: /etc/highwater/ca.crt
            - name: HIGHWATER_CLIENT_SASL_MECHANISM
              value: SCRAM-SHA-512
            - name: HIGHWATER_CLIENT_SASL_USERNAME
              value: "admin"
            - name: HIGHWATER_CLIENT_SASL_PASSWORD
              valueFrom:
                secretKeyRef: {name: "highwater-admin", key: password}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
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
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "2"
          volumeMounts:
            - {name: config, mountPath: /etc/highwater, readOnly: true}
            - {name: state, mountPath: /var/lib/highwater-state}
            - {name: data, mountPath: /var/lib/highwater}
      volumes:
        - name: config
          projected:
            sources:
              - downwardAPI:
                  items:
                    - path: server.properties
                      fieldRef: {fieldPath: "metadata.annotations['highwater/server.properties']"}
              - secret:
                  name: "highwater-tls"
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
              - secret:
                  name: "highwater-tls"
                  items: [{key: ca.crt, path: ca.crt}]
              - secret:
                  name: "highwater-admin"
                  items: [{key: password, path: password}]
              - secret:
                  name: "highwater-metrics"
                  items: [{key: password, path: metrics-password}]
        - {name: state, emptyDir: {}} # It has the cluster ID, so that emptied volumes do not form a new cluster.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations: # Kubernetes refuses to change this, so no tool turns these on or off in a running cluster.
          highwater/generated: "tls,sasl"
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
