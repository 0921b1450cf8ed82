# Every feature that needs nothing but Kubernetes, on one small node.
image: localhost/highwater:test
onePerNode: false
resources:
  requests: {cpu: 100m, memory: 512Mi}
config:
  memory.max.bytes: 512MiB # The node has no cgroups.
storage: {volumes: 2}
tls: {secret: highwater-tls, caSecret: highwater-ca}
sasl: {secret: highwater-admin}
external: {type: NodePort, address: "{nodeIP}:3009{id}", tlsSecret: external-tls}
racks: {enabled: true, featureGateEnabled: true}
backup: {url: "file:///backups/test", claim: backups, keepLast: 1, schedule: "0 0 29 2 *"}
test: {duration: 15s}
