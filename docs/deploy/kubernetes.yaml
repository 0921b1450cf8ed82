# Three brokers on Kubernetes 1.29 or later. Set the image, the storage class and the sizes before applying it.
# Clients in the cluster bootstrap from highwater:9092. See docs/operating/installing.md.
apiVersion: v1
kind: Service
metadata:
  name: highwater
spec:
  selector: {app.kubernetes.io/name: highwater}
  ports:
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  name: highwater-brokers
spec:
  clusterIP: None
  publishNotReadyAddresses: true # brokers must find each other to become ready
  selector: {app.kubernetes.io/name: highwater}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: highwater
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: highwater}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: highwater
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: highwater}
  ingress:
    - ports: [{port: 9092}, {port: 9644}]
    - ports: [{port: 9093}] # without TLS, any process that connects can vote
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: highwater}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: highwater
spec:
  serviceName: highwater-brokers
  replicas: 3
  podManagementPolicy: Parallel # no broker is ready alone
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: highwater}
  template:
    metadata:
      labels: {app.kubernetes.io/name: highwater}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: highwater}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault} # usually blocks io_uring; the broker then uses plain system calls
      containers:
        - name: highwater
          image: registry.example.com/highwater:VERSION
          args: [serve, --log-format=json]
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: HIGHWATER_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: DOMAIN
              value: highwater-brokers.$(NAMESPACE).svc
            - name: HIGHWATER_CONTROLLER_QUORUM_VOTERS # further replicas join without a vote
              value: 0@highwater-0.$(DOMAIN):9093,1@highwater-1.$(DOMAIN):9093,2@highwater-2.$(DOMAIN):9093
            - name: HIGHWATER_LISTENERS
              value: PLAINTEXT://:9092,CONTROLLER://:9093
            - name: HIGHWATER_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD).$(DOMAIN):9092,CONTROLLER://$(POD).$(DOMAIN):9093
            - name: HIGHWATER_NUM_SHARDS # fixed at the first start; match the CPU request
              value: "2"
            - name: HIGHWATER_MEMORY_MAX_BYTES # of the memory limit
              value: 75%
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: http, containerPort: 9644}
          # A restarted pod counts as ready only once its replicas are in sync, so that rollouts and evictions wait.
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
          resources: # no CPU limit, because throttling delays heartbeats and flushes
            requests: {cpu: "2", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/highwater}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
