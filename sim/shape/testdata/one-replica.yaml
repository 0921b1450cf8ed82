# Unsafe: the topic has one replica.
brokers: 3
topics:
  orders: {partitions: 3, replicas: 1}
