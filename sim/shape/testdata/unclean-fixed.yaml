# The correction of unclean.yaml.
brokers: 3
configs:
  unclean.leader.election.enable: false
topics:
  orders:
    partitions: 6
    replicas: 2
    configs: {min.insync.replicas: 1}
expect:
  - {topics: orders, no_loss: []} # With min.insync.replicas=1, a lost disk loses records.
  - no_loss: [broker, power]
