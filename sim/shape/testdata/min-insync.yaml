# Unsafe: min.insync.replicas equals the replication factor.
brokers: 3
topics:
  orders:
    partitions: 3
    replicas: 3
    configs: {min.insync.replicas: 3}
expect:
  - max_stall: {broker: 10s, disk: 10s, restart: 10s}
