# Unsafe: all replicas of a partition are in one rack.
brokers:
  - {id: 1, rack: a}
  - {id: 2, rack: a}
  - {id: 3, rack: a}
  - {id: 4, rack: b}
  - {id: 5, rack: c}
voters: [1, 4, 5]
topics:
  orders:
    placement:
      - [1, 2, 3]
      - [4, 5, 2]
  __consumer_offsets: {placement: [[3, 4, 5], [5, 1, 4]]}
  __transaction_state: {placement: [[4, 2, 5]]}
