brokers:
  - {id: 1, rack: a}
  - {id: 2, rack: b}
  - {id: 3, rack: c}
topics:
  orders: {partitions: 6, replicas: 3}
  payments: {partitions: 3, replicas: 3, configs: {min.insync.replicas: 3}}
  clicks: {partitions: 3, replicas: 1}
