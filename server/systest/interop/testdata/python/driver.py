"""Drives the Python clients: driver.py CLIENT ACTION BOOTSTRAP TOPIC [key=value ...]. See ../../doc.go."""

import asyncio
import contextlib
import itertools
import signal
import sys
import threading
import time

client, action, bootstrap, topic = sys.argv[1:5]
properties = dict(arg.split("=", 1) for arg in sys.argv[5:])
keywords = {k.replace(".", "_"): int(v) if k.endswith("ms") else v == "True" or v for k, v in properties.items()}
keywords["bootstrap_servers"] = bootstrap.split(",")
stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())


def records():
    return [line.split() for line in sys.stdin.buffer]


def show(key, value):
    print(key.decode(), "null" if value is None else value.decode(), flush=True)


@contextlib.contextmanager
def attempt():
    """Logs an error instead of raising it, for the actions that go on."""
    try:
        yield
    except Exception as error:
        if action not in ("count", "follow"):
            raise
        print(repr(error), file=sys.stderr)


def kafka_python():
    from kafka import KafkaConsumer, KafkaProducer

    if action == "produce":
        producer = KafkaProducer(**keywords)
        for future in [producer.send(topic, key=key, value=value) for key, value in records()]:
            future.get()
        producer.close()
        return
    if action == "count":
        producer = KafkaProducer(**keywords)
        for i in itertools.count():
            with attempt():
                producer.send(topic, b"%d" % i).get()
                print(i, flush=True)
            time.sleep(0.1)
    consumer = KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **keywords)
    while not stop.is_set():
        with attempt():
            for messages in consumer.poll(1000).values():
                for m in messages:
                    show(m.key, m.value)
    consumer.close()


async def aiokafka():
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    if action == "produce":
        async with AIOKafkaProducer(**keywords) as producer:
            await asyncio.gather(*[await producer.send(topic, key=key, value=value) for key, value in records()])
        return
    if action == "count":
        async with AIOKafkaProducer(acks="all", **keywords) as producer:
            for i in itertools.count():
                with attempt():
                    await producer.send_and_wait(topic, b"%d" % i)
                    print(i, flush=True)
                await asyncio.sleep(0.1)
    async with AIOKafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **keywords) as consumer:
        while not stop.is_set():
            with attempt():
                for messages in (await consumer.getmany(timeout_ms=200)).values():
                    for m in messages:
                        show(m.key, m.value)


def confluent_kafka():
    from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition

    def check(error, _=None):
        if error:
            raise KafkaException(error)

    config = {"bootstrap.servers": bootstrap, **properties}
    if action == "produce":
        producer = Producer(config)
        for key, value in records():
            producer.produce(topic, value, key, on_delivery=check)
        producer.flush()
    elif action == "count":
        producer = Producer(config)
        for i in itertools.count():
            with attempt():
                producer.produce(topic, b"%d" % i, on_delivery=check)
                producer.flush()
                print(i, flush=True)
            time.sleep(0.1)
    elif action == "share":
        consumer = ShareConsumer({**config, "group.id": topic})
        consumer.subscribe([topic])
        while not stop.is_set():
            for m in consumer.poll(0.2):
                check(m.error())
                show(m.key(), m.value())
        consumer.close()
    elif action == "transact":
        producer = Producer({**config, "transactional.id": topic})
        consumer = Consumer({**config, "group.id": topic + "-input"})
        producer.init_transactions()
        for number, (outcome, *keys) in enumerate(records(), 1):
            producer.begin_transaction()
            for key in keys:
                producer.produce(topic, outcome, key, on_delivery=check)
            producer.flush()
            producer.send_offsets_to_transaction([TopicPartition(topic, 0, number)], consumer.consumer_group_metadata())
            if outcome == b"commit":
                producer.commit_transaction()
            else:
                producer.abort_transaction()
        consumer.close()
    else:
        consumer = Consumer({**config, "group.id": topic, "auto.offset.reset": "earliest"})
        consumer.subscribe([topic])
        while not stop.is_set():
            if (m := consumer.poll(0.2)) is not None:
                with attempt():
                    check(m.error())
                    show(m.key(), m.value())
        consumer.close()


{"kafka-python": kafka_python, "aiokafka": lambda: asyncio.run(aiokafka()), "confluent-kafka": confluent_kafka}[client]()
