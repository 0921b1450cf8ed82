"""Produces a record every 10 ms with librdkafka's default settings, and prints a line per acknowledgement.

Usage: steady.py SERVERS TOPIC
"""

import sys
import time

from confluent_kafka import Producer


def on_delivery(err, _):
    if err is None:
        print(flush=True)


producer = Producer({"bootstrap.servers": sys.argv[1]})
while True:
    producer.produce(sys.argv[2], b"steady", partition=0, on_delivery=on_delivery)
    until = time.monotonic() + 0.01
    while (left := until - time.monotonic()) > 0:
        producer.poll(left)
