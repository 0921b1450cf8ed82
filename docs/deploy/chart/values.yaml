# The guide to these values is docs/operating/kubernetes.md. values.schema.json rejects unknown keys.

# The image that you have built from docs/deploy/Dockerfile and pushed. Required.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # as in a pod: [{name: registry-login}]

# Pod NAME-N is broker N. Drain a broker before you lower this.
replicas: 3
# The first brokers vote in the metadata quorum: 3 or 5, or 1 for a single broker.
voters: 3
# Threads that serve partitions, on each broker. Match the CPU request. It can be raised later, but not lowered.
shards: 2

# Broker settings, as in server.properties, but a backslash stands for itself.
config:
  memory.max.bytes: 75% # of the memory limit
  # What one broker's link sustains, here 10 Gbit/s. Without it, replays and moves can slow down writes.
  # network.bandwidth.bytes.per.second: "1250000000"

# There is no CPU limit, because throttling delays heartbeats and flushes.
resources:
  requests: {cpu: "2"} # The request for memory defaults to its limit.
  limits: {memory: 4Gi}

# Kubernetes does not let an upgrade change these. No change of the release deletes a volume.
storage:
  volumes: 1 # for each broker
  size: 100Gi # of each volume
  className: "" # empty for the cluster's default

# TLS for clients and between brokers. It is off only with generate: false and no secret.
tls:
  # Whether to generate the Secret NAME-tls, unless secret is set. Its certificate is valid for ten years.
  generate: true
  # A Secret of your own with tls.crt, tls.key and ca.crt. The certificate needs the names NAME.NAMESPACE.svc and
  # *.NAMESPACE.svc, and both server and client usage.
  secret: ""
  # Another Secret with ca.crt, if the first has none.
  caSecret: ""

# SCRAM for clients. It is off only with generate: false and no secret. A cluster without users creates the first one.
sasl:
  # Whether to generate the Secret NAME-admin with that user's password, unless secret is set.
  generate: true
  # A Secret of your own with the key "password".
  secret: ""
  user: admin
  # Whether ACLs restrict the other users.
  acls: true

# A listener on each pod's loopback interface, for kubectl port-forward. Broker N has port 4N92: 4092, 4192 and so on.
portForward: true

# A listener for clients outside Kubernetes, with a Service for each broker.
external:
  # The HOST:PORT at which those clients reach a broker, which turns the listener on. {id} stands for the broker's ID,
  # and {nodeIP} for its node's address. Examples: "kafka-{id}.example.com:9094" and "{nodeIP}:3009{id}".
  address: ""
  type: LoadBalancer # or NodePort, or ClusterIP behind a gateway of your own
  annotations: {} # of each Service; the values may contain {id}
  # A Secret with tls.crt and tls.key for the external names, unless the certificate in tls.secret has them.
  tlsSecret: ""
  # Whether to allow the listener without SASL.
  allowAnonymous: false

racks:
  # Whether to spread the brokers over the nodes' zones, and to use each zone as broker.rack. Consumers read in
  # their own zone only if the brokers also have replica.selector.class.
  enabled: false
  # Kubernetes copies the zone to the pod from 1.35 on. Set this on 1.33 or 1.34 with PodTopologyLabelsAdmission.
  featureGateEnabled: false

# Whether each broker needs a node of its own.
onePerNode: true
# Whether node drains evict only one broker at a time.
disruptionBudget: true
# Whether only brokers may connect to the inter-broker listener.
networkPolicy: true

monitoring:
  # A Secret with the keys "password" and "username", which must be "metrics". Prometheus needs it for the metrics that
  # name topics, groups and users. With SASL, the default is to generate NAME-metrics.
  secret: ""
  podMonitor: false # for the Prometheus Operator
  rules: false # the alert rules, as a PrometheusRule
  dashboard: false # a ConfigMap for Grafana's sidecar
  labels: {} # of these objects, so that Prometheus selects them

backup:
  # s3://BUCKET/PREFIX, or file:///backups/DIRECTORY with a claim. It turns on scheduled backups.
  url: ""
  schedule: "0 3 * * *"
  keepLast: 7
  timeoutSeconds: 43200
  endpoint: "" # of the S3 server; empty for Amazon S3
  region: ""
  credentialsSecret: "" # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
  serviceAccountName: "" # for a workload identity instead
  claim: "" # a PersistentVolumeClaim that holds DIRECTORY

test:
  duration: 1m # of highwater verify in helm test

# These apply to the brokers.
env: [] # as in a container, for example the credentials for tiered storage
podAnnotations: {}
priorityClassName: ""
serviceAccountName: ""

# These also apply to the jobs.
nodeSelector: {}
tolerations: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault} # This usually blocks io_uring, and the broker then uses plain system calls.
