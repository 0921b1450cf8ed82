# Unsafe: a replica that lacks records may become the leader.
brokers: 3
configs:
  unclean.leader.election.enable: true
topics:
  orders:
    partitions: 6
    replicas: 2
    configs: {min.insync.replicas: 1}
expect:
  - no_loss: [broker, disk, power]
