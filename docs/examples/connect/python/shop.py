"""Writes an order, and then reads orders in a group until it has seen that one."""

import time

from confluent_kafka import Consumer, KafkaException, Producer

with open("librdkafka.properties", encoding="utf-8") as file:
    settings = dict(line.rstrip("\n").split("=", 1) for line in file if not line.startswith("#"))


def report(error, record):
    if error:
        raise KafkaException(error)
    print(f"wrote partition {record.partition()}, offset {record.offset()}")


# librdkafka uses acks=all by default. It needs these settings to be idempotent, and to partition keys as Java does.
producer = Producer(settings | {"enable.idempotence": True, "partitioner": "murmur2_random"})
order = f"tea from Python at {time.time_ns()}".encode()
producer.produce("orders", key="anna", value=order, on_delivery=report)
producer.flush()

group = {"group.id": "shop.billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer(settings | group)
try:
    consumer.subscribe(["orders"])
    seen = False
    while not seen:
        record = consumer.poll(1)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        print(f"read {record.key().decode()}: {record.value().decode()}")
        seen = record.value() == order
        consumer.commit(record, asynchronous=False)  # Commit after processing, so that a crash cannot skip an order.
finally:
    consumer.close()
