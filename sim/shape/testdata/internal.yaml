# Unsafe: the topic with the offsets of consumer groups has one replica.
brokers: 3
configs:
  offsets.topic.replication.factor: 1
topics:
  orders: {partitions: 3, replicas: 3}
