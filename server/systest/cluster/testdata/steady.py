"""Writes a record every 10 ms with librdkafka as it comes, and a line for each acknowledgement: steady.py SERVERS TOPIC"""

import sys
import time

from confluent_kafka import Producer


def told(err, _):
    if err is None:
        print(flush=True)


producer = Producer({"bootstrap.servers": sys.argv[1]})
while True:
    producer.produce(sys.argv[2], b"steady", partition=0, on_delivery=told)
    until = time.monotonic() + 0.01
    while (left := until - time.monotonic()) > 0:
        producer.poll(left)
