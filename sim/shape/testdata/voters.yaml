# Unsafe: two of three voters are in one rack.
brokers:
  - {id: 1, rack: a}
  - {id: 2, rack: a}
  - {id: 3, rack: b}
  - {id: 4, rack: c}
voters: [1, 2, 3]
topics:
  orders: {placement: [[1, 3, 4], [3, 4, 2]]}
  __consumer_offsets: {placement: [[2, 3, 4], [4, 1, 3]]}
  __transaction_state: {placement: [[3, 1, 4]]}
