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
  - no_loss: [broker, disk, power]
