# The correction of min-insync.yaml.
brokers: 3
topics:
  orders:
    partitions: 3
    replicas: 3
    configs: {min.insync.replicas: 2}
expect:
  - max_stall: {broker: 10s, disk: 10s, restart: 10s}
