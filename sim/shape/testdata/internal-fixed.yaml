# The correction of internal.yaml.
brokers: 3
configs:
  offsets.topic.replication.factor: 3
topics:
  orders: {partitions: 3, replicas: 3}
