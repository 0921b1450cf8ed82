#!/usr/bin/env -S python3 -B
"""Times everyday jobs through the interfaces that users call, on one broker, and prints the medians of the rounds.

Each group of jobs gets a new broker. Kafka runs the groups that it can, each after an untimed pass. --scale multiplies
every size, which shows whether a cost grows faster than its job. Needs kcat, and confluent-kafka 2.17 or later.
"""

import argparse
import base64
import http.client
import json
import random
import re
import resource
import string
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from brokers import ADDRESS, KAFKA, KCAT_READ, PORT, Broker, Figures, compare, parse_arguments, running, shell
from confluent_kafka import Consumer, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

CONFIG = {"bootstrap.servers": ADDRESS, "log_level": "0"}

# A group is a generator. It yields None before each job, and the job's name after it, so set-up is not timed.
Group = Iterator[str | None]


def write_events(path: Path, count: int) -> None:
    """Writes keyed JSON lines of about 250 bytes, which compress as real events do. Each key occurs about 4 times."""
    words = ["".join(random.choices(string.ascii_lowercase, k=random.randint(3, 9))) for _ in range(3000)]
    texts = [" ".join(random.choices(words, k=20)) for _ in range(50_000)]
    with path.open("w") as file:
        for i in range(count):
            user = random.randrange(count // 4 + 1)
            fields = f'"id":{i},"user":{user},"cents":{i % 99999},"trace":"{random.getrandbits(128):032x}"'
            file.write(f'u{user}\t{{{fields},"text":"{random.choice(texts)}"}}\n')


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + 1800
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out while waiting for {what}")
        time.sleep(0.25)


class Jobs:
    def __init__(self, broker: Broker, events: Path, scale: float) -> None:
        self.broker, self.events, self.scale = broker, events, scale
        self.count, self.prefix = self.size(1_000_000), uuid.uuid4().hex[:6]
        self.admin = AdminClient({**CONFIG, **broker.client_settings})
        self.kcat_flags = " ".join(f"-X {key}={value}" for key, value in broker.client_settings.items())
        self.web = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=300)

    def size(self, usual: int) -> int:
        return max(1, int(usual * self.scale))

    def topic(self, name: str, partitions: int = 12, config: dict[str, str] | None = None) -> str:
        name = f"{self.prefix}-{name}"
        topic = NewTopic(name, partitions, 1, config=config or {})
        self.admin.create_topics([topic], request_timeout=300)[name].result()
        return name

    def write(self, topic: str, flags: str = "", address: str = ADDRESS) -> None:
        flags += f" -X enable.idempotence=true {self.kcat_flags}"
        shell(f"kcat -P -b {address} -t {topic} -K '\t' {flags} -l {self.events}")

    def read(self, command: str) -> None:
        if (lines := int(shell(f"{command} | wc -l"))) != self.count:
            sys.exit(f"{command}: read {lines} of {self.count} records")

    def call(self, path: str, body: str | None = None) -> bytes:
        self.web.request("POST" if body else "GET", path, body, {"Content-Type": "application/json"})
        response = self.web.getresponse()
        data = response.read()
        if response.status >= 300:
            sys.exit(f"{path}: status {response.status}: {data[:300]!r}")
        return data

    def records(self) -> Group:
        for codec in "none", "lz4", "zstd", "gzip":
            topic = self.topic(codec)
            yield None
            self.write(topic, f"-z {codec}")
            yield f"kcat writes events, {codec}"
            self.read(f"{KCAT_READ} -t {topic}")
            yield f"kcat reads them, {codec}"
        consumer, now = Consumer({**CONFIG, "group.id": self.prefix}), int(time.time() * 1000)
        yield None
        for i in range(self.size(500)):
            consumer.offsets_for_times([TopicPartition(topic, p, now - 500 - 7 * i) for p in range(12)])
        yield "offsets for a time"
        for i in range(self.size(2000)):
            consumer.commit(offsets=[TopicPartition(topic, 0, i)], asynchronous=False)
        yield "offset commits, one at a time"
        consumer.close()

    def tls(self) -> Group:
        topic = self.topic("tls")
        yield None
        self.write(topic)
        yield "kcat writes events, TLS"
        self.read(f"{KCAT_READ} -t {topic} {self.kcat_flags}")
        yield "kcat reads them, TLS"

    def transactions(self) -> Group:
        topic, config = self.topic("transactions", 3), {**CONFIG, "linger.ms": "0", "retry.backoff.ms": "2"}
        producer = Producer({**config, "transactional.id": self.prefix})
        producer.init_transactions()
        producer.list_topics(topic)
        yield None
        for _ in range(self.size(500)):
            producer.begin_transaction()
            for partition in range(3):
                producer.produce(topic, b"x" * 200, partition=partition)
            producer.commit_transaction()
        yield "transactions, one at a time"
        producer = Producer(config)
        producer.list_topics(topic)
        yield None
        for _ in range(self.size(3000)):
            producer.produce(topic, b"x" * 200, partition=0)
            producer.flush()
        yield "records, one at a time"

    def metadata(self) -> Group:
        yield None
        names = [self.topic(f"small-{i}", 3) for i in range(self.size(200))]
        yield "create topics, one at a time"
        names.append(self.topic("wide", min(self.size(1000), 10_000)))
        shell(f"head -50000 {self.events} | kcat -P -b {ADDRESS} -t {names[-1]} -K '\t'")
        yield "create a wide topic and write to it"
        for _ in range(100):
            self.admin.list_topics()
        yield "metadata of all topics"
        for first in range(0, len(names), 500):  # Highwater limits the topics in a request.
            for deletion in self.admin.delete_topics(names[first : first + 500], request_timeout=300).values():
                deletion.result()
        yield "delete those topics"

    def share(self) -> Group:
        topic = self.topic("share")
        self.write(topic)
        self.broker.run(f"group config {topic} share.auto.offset.reset=earliest")
        consumer, received = ShareConsumer({**CONFIG, "group.id": topic}), 0
        yield None
        consumer.subscribe([topic])
        while received < self.count:
            messages = len(consumer.poll(60))
            if not messages:
                sys.exit(f"the share group has received only {received} of {self.count} records")
            received += messages
        consumer.close()
        yield "a share group reads and accepts events"

    def compaction(self) -> Group:
        topic = self.topic("compacted", 1)
        self.write(topic)
        mark = f"echo mark:x | kcat -P -b {ADDRESS} -t {topic} -K :"
        shell(f"{mark} && {mark}")
        self.broker.run(f"topic alter {topic} --config segment.ms=100")
        shell(f"sleep 1 && {mark}")  # seals the segment
        yield None
        self.broker.run(f"topic alter {topic} --config cleanup.policy=compact")
        first_mark = f"{KCAT_READ} -t {topic} -p 0 -o {self.count} -c 1 -f %o"
        wait_until(lambda: int(shell(first_mark)) > self.count, "compaction")
        yield "compact events"

    def commands(self) -> Group:
        topic = self.topic("commands")
        consume = f"{self.broker.client} consume {topic} -b {ADDRESS}"
        yield None
        self.broker.run(f"produce {topic} --key-delim '\t' <{self.events}")
        yield "highwater produce"
        for flags in "", " --group readers", " --output json":
            self.read(consume + flags)
            yield f"highwater consume{flags}"
        self.read(f"{KCAT_READ} -J -t {topic}")
        yield "for comparison: kcat -J"
        query: dict[str, str] = {"from": "beginning", "where": "value.cents > 100000"}
        while (page := json.loads(self.call(f"/console/api/topics/{topic}/browse", json.dumps(query))))["more"]:
            query["cursor"] = page["cursor"]
        yield "console search on a field"
        for i in range(self.size(5)):
            self.topic(f"many-{i}", 1000)
        status = f"{self.broker.client} cluster status -b {ADDRESS} >/dev/null; echo $?"
        wait_until(lambda: shell(status) == "0\n", "the partitions")
        yield None
        self.broker.run("cluster status")
        yield "cluster status, many partitions"
        self.call("/metrics")
        yield "metrics, many partitions"
        self.broker.run(f"topic describe {topic}")
        yield "one small command"

    def http(self) -> Group:
        path, offset = f"/topics/{self.topic('http', 1)}/messages", 0
        with self.events.open("rb") as file:
            values = [base64.b64encode(file.readline()).decode() for _ in range(1000)]
        body = json.dumps({"messages": [{"value": value} for value in values]})
        yield None
        for _ in range(self.size(1000)):
            self.call(path, body)
        yield "HTTP publish, 1,000 events a request"
        while offset < self.size(1000) * len(values):
            offset = int(self.call(f"{path}?partition=0&offset={offset}").rpartition(b":")[2].rstrip(b"}\n"))
        yield "HTTP read"

    def schemas(self) -> Group:
        yield None
        for i in range(self.size(1000)):  # Each subject gets 20 versions.
            fields = [{"name": f"f{n}", "type": "long", "default": 0} for n in range(20 + i % 20)]
            schema = json.dumps({"type": "record", "name": f"R{i // 20}", "fields": fields})
            self.call(f"/subjects/s{i // 20}/versions", json.dumps({"schema": schema}))
        yield "register schemas"
        for _ in range(self.size(5000)):
            self.call("/schemas/ids/1")
        yield "look up schemas"

    def backup(self) -> Group:
        topic, store = self.topic("backup"), tempfile.mkdtemp(dir=self.broker.work)
        self.write(topic)
        yield None
        self.broker.run(f"backup create --to file://{store} --rate 0")
        yield "backup create"
        shell(f"cp -r {store} {store}.copy && sync -f {store}")
        yield "for comparison: cp and sync of that backup"
        self.broker.run(f"backup create --to file://{store} --rate 0")
        yield "backup create, nothing new"
        self.broker.run(f"backup restore {topic} --as restored --from file://{store}")
        yield "backup restore"

    def tier(self) -> Group:
        config = {"remote.storage.enable": "true", "local.retention.bytes": "0", "segment.bytes": str(16 << 20)}
        topic = self.topic("tier", 1, config)
        yield None
        self.write(topic)
        status = f"tier status {topic} --output json"
        # A segment has about 70,000 events.
        wait_until(lambda: number(self.broker.run(status), "local_start") > self.count - 100_000, "the uploads")
        yield "write events and upload them"
        self.broker.empty_caches()
        yield None
        self.read(f"{KCAT_READ} -t {topic}")
        yield "read tiered events"

    def mirror(self) -> Group:
        with running(self.broker.system, self.broker.client, port=PORT + 20) as source:
            source.run("topic create events --partitions 12")
            self.write("events", address=source.address)
            yield None
            self.broker.run(f"mirror create source --source {source.address} --topics events")
            ends = f"kcat -Q -b {ADDRESS} {' '.join(f'-t events:{p}:-1' for p in range(12))} || true"
            wait_until(lambda: sum(map(int, re.findall(r"offset (\d+)", shell(ends)))) == self.count, "the mirror")
            yield "mirror events, on the target"


def number(report: str, field: str) -> int:
    return int(re.findall(rf'"{field}": ?(-?\d+)', report)[0])


KAFKA_GROUPS = ["records", "tls", "transactions", "metadata", "share", "compaction"]
GROUPS = [*KAFKA_GROUPS, "commands", "http", "schemas", "backup", "tier", "mirror"]
SETTINGS = {
    "compaction": ["log.cleaner.backoff.ms=100"],
    "tier": [
        "remote.storage.url=file://{work}/tier",
        "remote.log.manager.task.interval.ms=1000",
        "log.retention.check.interval.ms=1000",
    ],
}


def sample(broker: Broker) -> Figures:
    own = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    client = sum(usage.ru_utime + usage.ru_stime for usage in own)
    return {"seconds": time.monotonic(), "broker's CPU, s": broker.cpu_seconds(), "client's CPU, s": client}


def measure(args: argparse.Namespace, events: Path, system: str) -> Iterator[tuple[str, Figures]]:
    for group in args.jobs:
        if system == KAFKA and group not in KAFKA_GROUPS:
            continue
        with running(system, args.client, SETTINGS.get(group, []), tls=group == "tls") as broker:
            if broker.is_kafka:  # lets the JVM compile its code
                list(getattr(Jobs(broker, events, args.scale), group)())
            else:  # lets the broker create its journal and its buffers
                broker.bench("produce --batch-size 32KiB --partitions 12 --rate 100MB --warmup 0s --duration 3s")
            before: Figures = {}
            for name in getattr(Jobs(broker, events, args.scale), group)():
                if name:
                    yield name, {figure: value - before[figure] for figure, value in sample(broker).items()}
                before = sample(broker)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=partial(str.split, sep=","), default=GROUPS, help=f"any of {','.join(GROUPS)}")
    parser.add_argument("--scale", type=float, default=1, help="factor for every size; 1 means a million events")
    args = parse_arguments(parser)
    if unknown := {*args.jobs} - {*GROUPS}:
        parser.error(f"there is no group of jobs named {', '.join(sorted(unknown))}")
    with tempfile.NamedTemporaryFile(prefix="highwater-bench-") as events:
        write_events(Path(events.name), max(1000, int(1_000_000 * args.scale)))
        compare(args.systems, args.rounds, partial(measure, args, Path(events.name)))


if __name__ == "__main__":
    main()
