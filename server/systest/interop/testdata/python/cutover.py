"""Runs a Python client in some roles: cutover.py CLIENT BOOTSTRAP ROLE... See ../../cutover_clients_test.go."""

import asyncio
import contextlib
import importlib
import itertools
import logging
import os
import sys
import threading
import time

logging.basicConfig()
client, bootstrap, *roles = sys.argv[1:]
lib = importlib.import_module({"confluent-kafka": "confluent_kafka", "kafka-python": "kafka"}.get(client, client))


def show(role, value):
    os.write(1, b"%s %s\n" % (role.encode(), value))


@contextlib.contextmanager
def attempt(role):
    try:
        yield
    except Exception as error:
        show(role, b"error " + repr(error).encode())
        time.sleep(0.2)


def values(role):
    for i in itertools.count():
        yield f"{client}-{role}-{i}".encode()
        time.sleep(0.2)


def confluent_kafka(role):
    def check(error, _=None):
        if error:
            raise lib.KafkaException(error)

    config = {"bootstrap.servers": bootstrap}
    if role == "idempotent":
        producer = lib.Producer({**config, "enable.idempotence": True})
        for value in values(role):
            with attempt(role):
                producer.produce("out", value, on_delivery=check)
                producer.flush()
                show(role, value)
    unsent = values(role)
    while role == "transactional":
        with attempt(role):
            producer = lib.Producer({**config, "transactional.id": client, "transaction.timeout.ms": 10000})
            producer.init_transactions()
            for value in unsent:
                producer.begin_transaction()
                producer.produce("out", value)
                producer.commit_transaction()
                show(role, value)
    config |= {"group.id": f"{client}-{role}", "auto.offset.reset": "earliest"}
    if role == "assigned":
        consumer = lib.Consumer({**config, "enable.auto.commit": False})
        consumer.assign([lib.TopicPartition("in", 0, lib.OFFSET_BEGINNING)])
    else:
        consumer = lib.Consumer({**config, "group.protocol": role})
        consumer.subscribe(["in"])
    while True:
        with attempt(role):
            if (m := consumer.poll(1)) is not None:
                check(m.error())
                show(role, m.value())


def new_consumer(constructor, role):
    group = None if role == "assigned" else f"{client}-{role}"
    consumer = constructor(bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest")
    if group:
        consumer.subscribe(["in"])
    else:
        consumer.assign([lib.TopicPartition("in", 0)])
    return consumer


def kafka_python(role):
    if role == "idempotent":
        producer = lib.KafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=True)
        for value in values(role):
            with attempt(role):
                producer.send("out", value).get()
                show(role, value)
    consumer = new_consumer(lib.KafkaConsumer, role)
    while True:
        with attempt(role):
            # The client needs a poll that outlasts a rebalance to go on committing offsets.
            for m in itertools.chain(*consumer.poll(300_000).values()):
                show(role, m.value)


async def aiokafka(role):
    if role == "idempotent":
        async with lib.AIOKafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=True) as producer:
            for value in values(role):
                with attempt(role):
                    await producer.send_and_wait("out", value)
                    show(role, value)
    async with new_consumer(lib.AIOKafkaConsumer, role) as consumer:
        while True:
            with attempt(role):
                show(role, (await consumer.getone()).value)


run = {"confluent-kafka": confluent_kafka, "kafka-python": kafka_python, "aiokafka": lambda r: asyncio.run(aiokafka(r))}
for name in roles:
    threading.Thread(target=run[client], args=[name], daemon=True).start()
threading.Event().wait()
