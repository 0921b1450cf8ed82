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
  - {topics: orders, no_loss: []} # With min.insync.replicas=1, a lost disk loses records.
  - no_loss: [broker, power]
