#!/usr/bin/env -S python3 -B
"""Measures how fast one broker of each system returns its records, and prints the medians of alternating rounds.

A topic is written for each shape. The read `recent` follows at once, and every other read starts with empty caches.
`one` reads one partition, and `busy` reads all beside a producer of 5 MB/s. A number in parentheses is the first
system's figure divided by that of its column.
"""

import argparse
import base64
import itertools
import os
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

from brokers import ADDRESS, KAFKA, KCAT_READ, PORT, Broker, Figures, compare, java, parse_arguments, running, shell

RECORD_BYTES = 1024  # the default of `highwater bench`
KEYED = "--batch-size 16KiB --connections 8 --in-flight 5 --rate 120MB"


@dataclass(frozen=True)
class Topic:
    broker: Broker
    name: str
    partitions: int
    records: int


# A reader returns the bytes of record values that it has read, and the seconds that this took.
Reader = Callable[[Topic], tuple[float, float]]


def read_raw(topic: Topic, flags: str = "") -> tuple[float, float]:
    report = topic.broker.bench(f"consume --existing --topic {topic.name} {flags}")
    return report["bytes_per_s"] * report["seconds"], report["seconds"]


def read_with_kcat(topic: Topic) -> tuple[float, float]:
    began = time.monotonic()
    records = int(shell(f"{KCAT_READ} -t {topic.name} -f '\\n' | wc -l"))
    if records < topic.records:
        sys.exit(f"kcat read {records} of {topic.records} records")
    return records * RECORD_BYTES, time.monotonic() - began


def read_with_java(topic: Topic) -> tuple[float, float]:
    output = shell(
        f"{java()} org.apache.kafka.tools.ConsumerPerformance --bootstrap-server {ADDRESS} --topic {topic.name} "
        f"--num-records {topic.records}"
    )
    names, values = (line.split(", ") for line in output.splitlines()[-2:])
    report = dict(zip(names, values, strict=True))
    if int(report["data.consumed.in.nMsg"]) < topic.records:
        sys.exit(f"Java's consumer did not read {topic.records} records:\n{output}")
    return topic.records * RECORD_BYTES, int(report["fetch.time.ms"]) / 1e3  # without the time to join the group


def read_range(topic: str, partition: int, offset: int, end: int) -> None:
    """Reads with Fetch v4. Client libraries would fetch beyond end, and 64 of them would need most of the CPU."""
    name, limit = topic.encode(), 1 << 20
    response = bytearray(2 * limit)
    with socket.create_connection(("127.0.0.1", PORT), timeout=60) as connection, connection.makefile("rb") as stream:
        while offset < end:
            request = struct.pack(">hhihiiiibih", 1, 4, 0, 0, -1, 500, 1, limit, 0, 1, len(name))
            request += name + struct.pack(">iiqi", 1, partition, offset, limit)
            connection.sendall(struct.pack(">i", len(request)) + request)
            size = stream.readinto(memoryview(response)[: int.from_bytes(stream.read(4))])
            (code,) = struct.unpack_from(">h", response, 22 + len(name))
            if code or not size:
                sys.exit(f"fetch of {topic}-{partition} at {offset}: error code {code} in {size} bytes")
            at = 48 + len(name)
            while at + 27 <= size:
                base, length, last = struct.unpack_from(">qi11xi", response, at)
                at += 12 + length
                if at <= size:
                    offset = base + last + 1


def read_at_64_offsets(topic: Topic) -> tuple[float, float]:
    """Divides the partitions into 64 ranges, and reads all at once."""
    queries = " ".join(f"-t {topic.name}:{partition}:-1" for partition in range(topic.partitions))
    ranges, each = [], 64 // topic.partitions
    for line in shell(f"kcat -Q -b {ADDRESS} {queries}").splitlines():
        _, partition, _, end = line.split()
        ranges += [(int(partition[1:-1]), int(end) * i // each, int(end) * (i + 1) // each) for i in range(each)]
    began = time.monotonic()
    with ThreadPoolExecutor(len(ranges)) as pool:
        list(pool.map(lambda r: read_range(topic.name, *r), ranges))
    return sum(end - start for _, start, end in ranges) * RECORD_BYTES, time.monotonic() - began


@dataclass(frozen=True)
class Shape:
    partitions: int
    producer: str  # flags of `highwater bench produce`; empty for write_mixed
    reads: tuple[str, ...] = ("recent", "all")
    reader: Reader = read_raw
    settings: tuple[str, ...] = ()  # of Highwater
    tls: bool = False


ALL_READS = ("recent", "all", "one", "busy")
SHAPES = {
    "keyed": Shape(48, KEYED, ALL_READS),
    "large": Shape(6, "--batch-size 512KiB --rate 120MB", ALL_READS),
    "tiny": Shape(6, "--batch-size 300 --record-size 200 --connections 8 --in-flight 64 --rate 3MB", ALL_READS),
    "mixed": Shape(12, "", reader=partial(read_raw, flags="--verify=false")),
    "wide": Shape(1000, KEYED),
    "offsets": Shape(8, KEYED, reader=read_at_64_offsets),
    "java": Shape(48, KEYED, reader=read_with_java),
    "kcat": Shape(48, KEYED, reader=read_with_kcat),
    "512MiB": Shape(48, KEYED, settings=(f"memory.max.bytes={512 << 20}",)),
    "tls": Shape(48, KEYED, tls=True),
}


def write_mixed(broker: Broker, topic: str, partitions: int, seconds: int) -> int:
    """Interleaves batches of 1, 16 and 512 KiB, about 100 MB for each second, and returns the number of records."""
    broker.run(f"topic create {topic} --partitions {partitions}")
    commands, counts = [], {1: 4_000, 16: 32_000, 512: 64_000}
    for kib, count in counts.items():
        lines = broker.work / f"lines-{kib}"
        lines.write_bytes(b"".join(base64.b64encode(os.urandom(RECORD_BYTES * 3 // 4)) + b"\n" for _ in range(count)))
        commands.append(f"kcat -P -b {ADDRESS} -t {topic} -X batch.num.messages={kib} -X linger.ms=20 -l {lines}")
    with ThreadPoolExecutor(len(commands)) as pool:
        for _ in range(seconds):
            list(pool.map(shell, commands))
    return seconds * sum(counts.values())


def write(broker: Broker, name: str, shape: Shape, seconds: int) -> Topic:
    if shape.reader is read_with_java:
        broker.bench("everyday --duration 3s")  # so that no read pays for the first use of a consumer group
    if shape.producer:
        flags = f"--topic {name} --partitions {shape.partitions} --keep --warmup 0s --duration {seconds}s"
        records = broker.bench(f"produce {flags} {shape.producer}")["acknowledged_records"]
    else:
        records = write_mixed(broker, name, shape.partitions, seconds)
    return Topic(broker, name, shape.partitions, records)


def sample(broker: Broker) -> tuple[float, int, int]:
    """Returns the broker's CPU seconds, and the reads and the bytes read of the whole device."""
    device = os.stat(broker.work).st_dev
    with open(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat") as file:
        reads, _, sectors = map(int, file.read().split()[:3])
    return broker.cpu_seconds(), reads, sectors * 512


def measure_read(topic: Topic, reader: Reader, kind: str, at_least: float) -> Figures:
    broker, passes, figures = topic.broker, [], {}
    if kind == "one":
        reader = partial(read_raw, flags="--read-partitions 1 --consumers 1")
    while True:
        if kind != "recent":
            broker.empty_caches()
        with ThreadPoolExecutor(1) as pool:
            if kind == "busy":
                load = "produce --batch-size 4KiB --partitions 6 --rate 5MB --warmup 1s --duration 6s"
                producer = pool.submit(broker.bench, load)
                time.sleep(1.5)
            before = sample(broker)
            passes.append((*reader(topic), *(b - a for a, b in zip(before, sample(broker), strict=True))))
            if kind == "busy":
                figures["producer's p99, ms"] = producer.result()["latency_us"]["p99"] / 1e3
        size, seconds, cpu, reads, disk_bytes = map(sum, zip(*passes, strict=True))
        if seconds >= at_least or kind in ("recent", "busy"):
            return {
                "MB/s": size / seconds / 1e6,
                "CPU s per GB": cpu / size * 1e9,
                "disk bytes per byte": disk_bytes / size,
                "disk reads per MB": reads / size * 1e6,
                "seconds": seconds,
                **figures,
            }


def measure(args: argparse.Namespace, system: str) -> Iterator[tuple[str, Figures]]:
    def needs(name: str) -> tuple[tuple[str, ...], bool]:
        return () if system == KAFKA else SHAPES[name].settings, SHAPES[name].tls

    for (settings, tls), names in itertools.groupby(args.shapes, needs):
        with running(system, args.client, settings, tls) as broker:
            if broker.is_kafka:  # lets the JVM compile its code
                broker.bench("e2e --batch-size 1KiB --partitions 12 --consumers 3 --rate 3MB --duration 25s")
            for name in names:
                topic = write(broker, name, SHAPES[name], args.fill)
                for kind in SHAPES[name].reads:
                    if kind in args.reads:
                        yield f"{name}, {kind}", measure_read(topic, SHAPES[name].reader, kind, args.at_least)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    split = partial(str.split, sep=",")
    parser.add_argument("--shapes", type=split, default="keyed,large,tiny", help=f"any of {','.join(SHAPES)}")
    parser.add_argument("--reads", type=split, default=ALL_READS, help=f"any of {','.join(ALL_READS)}")
    parser.add_argument("--fill", type=int, default=10, help="seconds of writing for each shape (default 10)")
    parser.add_argument("--at-least", type=float, default=0, help="repeat `all` and `one` until they add up to seconds")
    args = parse_arguments(parser)
    if unknown := {*args.shapes} - {*SHAPES} | {*args.reads} - {*ALL_READS}:
        parser.error(f"there is no shape or read named {', '.join(sorted(unknown))}")
    compare(args.systems, args.rounds, partial(measure, args))


if __name__ == "__main__":
    main()
