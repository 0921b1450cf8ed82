# The correction of one-replica.yaml.
brokers: 3
topics:
  orders: {partitions: 3, replicas: 3}
