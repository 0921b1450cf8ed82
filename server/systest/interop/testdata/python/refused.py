"""Sends a record that the broker refuses, and then a valid one: refused.py BOOTSTRAP TOPIC. Prints each outcome."""

import asyncio
import sys

from aiokafka import AIOKafkaProducer
from kafka import KafkaProducer

bootstrap, topic = sys.argv[1].split(","), sys.argv[2]
VALUES = [None, b"has no schema ID", None]  # a null value is valid


def kafka_python(idempotent):
    producer = KafkaProducer(bootstrap_servers=bootstrap, **({} if idempotent else {"enable_idempotence": False}))
    for value in VALUES:
        try:
            producer.send(topic, key=b"k", value=value).get(120)
            yield "ok"
        except Exception as error:
            print(repr(error), file=sys.stderr)
            yield "failed"
    producer.close(timeout=1)


async def aiokafka(idempotent):
    outcomes = []
    async with AIOKafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=idempotent) as producer:
        for value in VALUES:
            try:
                await producer.send_and_wait(topic, key=b"k", value=value)
                outcomes.append("ok")
            except Exception as error:
                print(repr(error), file=sys.stderr)
                outcomes.append("failed")
    return outcomes


for idempotent in True, False:
    print(f"kafka-python idempotent={idempotent}:", *kafka_python(idempotent))
    print(f"aiokafka idempotent={idempotent}:", *asyncio.run(aiokafka(idempotent)))
