"""Starts one broker of Highwater or Apache Kafka for reads.py and jobs.py, and prints the medians of their figures."""

import argparse
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

PORT = int(os.environ.get("PORT", "23800"))
ADDRESS = f"127.0.0.1:{PORT}"
KAFKA = "kafka"
# Without these settings, kcat pauses for seconds whenever its queue is full.
KCAT_READ = (
    f"kcat -C -q -e -b {ADDRESS} -X fetch.wait.max.ms=10 -X queued.min.messages=10000000 "
    "-X queued.max.messages.kbytes=2000000"
)

Figures = dict[str, float]


def shell(command: str) -> str:
    """Returns the output of a command, and ends the program if it fails."""
    done = subprocess.run(
        ["bash", "-o", "pipefail", "-c", command], capture_output=True, text=True, timeout=3600, check=False
    )
    if done.returncode:
        sys.exit(f"{command}: exit code {done.returncode}\n{done.stdout[-1000:]}{done.stderr[-1000:]}")
    return done.stdout


def java() -> str:
    """Returns a command that runs a class of the Kafka release that the system tests use."""
    systest = Path(__file__).resolve().parents[2]
    pom, jars = systest / "harness/kafka/pom.xml", systest.parents[1] / "out/kafka"
    if not jars.exists():
        shell(f"mvn -q -B -f {pom} dependency:copy-dependencies -DoutputDirectory={jars}.part && mv {jars}.part {jars}")
    return f"java -cp '{jars}/*' -Xmx1G -Dorg.slf4j.simpleLogger.defaultLogLevel=warn"


class Broker:
    """A broker on loopback. system is KAFKA or the path of a binary, and client is the binary that runs commands."""

    def __init__(self, system: str, client: str, work: Path, settings: Iterable[str], tls: bool, port: int) -> None:
        self.system, self.is_kafka, self.client, self.work = system, system == KAFKA, client, work
        self.port, self.http_port, self.address = port, port + 200, f"127.0.0.1:{port}"
        self.client_settings: dict[str, str] = {}  # for librdkafka
        config, listener = work / "server.properties", "SSL" if tls else "PLAINTEXT"
        lines = ["group.initial.rebalance.delay.ms=0", *(setting.format(work=work) for setting in settings)]
        if tls:
            shell(
                f"cd {work} && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=broker -keyout key.pem -out ca.pem "
                "-addext subjectAltName=IP:127.0.0.1 && cat key.pem ca.pem >keystore.pem"
            )
            lines += ["ssl.keystore.type=PEM", f"ssl.keystore.location={work}/keystore.pem"]
            lines += ["ssl.truststore.type=PEM", f"ssl.truststore.location={work}/ca.pem"]
            self.client_settings = {"security.protocol": "SSL", "ssl.ca.location": f"{work}/ca.pem"}
            trust = f"HIGHWATER_CLIENT_SSL_TRUSTSTORE_LOCATION={work}/ca.pem"
            self.client = f"HIGHWATER_CLIENT_SECURITY_PROTOCOL=SSL {trust} {client}"
        if self.is_kafka:
            controller = f"127.0.0.1:{port + 10}"
            lines += [
                "process.roles=broker,controller",
                "node.id=1",
                f"log.dirs={work}/data",
                f"controller.quorum.voters=1@{controller}",
                "controller.listener.names=CONTROLLER",
                f"listeners={listener}://{self.address},CONTROLLER://{controller}",
                f"inter.broker.listener.name={listener}",
                "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
                "ssl.cipher.suites=TLS_AES_128_GCM_SHA256",  # what Highwater negotiates; Kafka's default costs more
                "socket.send.buffer.bytes=-1",
                "socket.receive.buffer.bytes=-1",
                "offsets.topic.replication.factor=1",
            ]
            for log in "transaction.state.log", "share.coordinator.state.topic":
                lines += [f"{log}.replication.factor=1", f"{log}.min.isr=1"]
            self.command = f"{java()} -Xms1G -XX:MaxGCPauseMillis=20 kafka.Kafka {config}"
        else:
            self.command = (
                f"{system} serve --config {config} --data {work}/data --listen {listener}://{self.address} "
                f"--http 127.0.0.1:{self.http_port}"
            )
        (work / "tier").mkdir()  # for remote.storage.url
        config.write_text("\n".join(lines))
        if self.is_kafka:
            shell(f"{java()} kafka.tools.StorageTool format -t cmVmZXJlbmNlLWNsdXN0cg -c {config}")

    def start(self) -> None:
        if self.is_listening():
            sys.exit(f"{self.address} is in use: set PORT to another port")
        log = self.work / "broker.log"
        self.process = subprocess.Popen(f"exec {self.command} >{log} 2>&1", shell=True)
        deadline = time.monotonic() + 300
        while not self.is_listening():
            if self.process.poll() is not None or time.monotonic() > deadline:
                self.process.kill()
                sys.exit(f"the broker did not start:\n{log.read_text()[-2000:]}")
            time.sleep(0.05)
        time.sleep(1.5)  # so that the first figure does not include the work of starting

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(timeout=300)

    def empty_caches(self) -> None:
        """Restarts Highwater. Kafka has only the page cache, so it keeps running, and keeps its compiled code."""
        if not self.is_kafka:
            self.stop()
            self.start()
            return
        os.sync()
        for path in self.work.glob("data/*/*.log"):
            with path.open() as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def cpu_seconds(self) -> float:
        # This is the clock that clock_getcpuclockid(3) returns. /proc counts only hundredths of a second.
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def run(self, command: str) -> str:
        return shell(f"{self.client} {command} -b {self.address}")

    def bench(self, arguments: str) -> dict[str, Any]:
        report: dict[str, Any] = json.loads(self.run(f"bench {arguments} --limits-for 0 --output json"))
        return report

    def is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


@contextmanager
def running(
    system: str, client: str, settings: Iterable[str] = (), tls: bool = False, port: int = PORT
) -> Iterator[Broker]:
    """Yields a new broker, and deletes its data afterwards."""
    with tempfile.TemporaryDirectory(prefix="highwater-bench-", dir=os.environ.get("DATA")) as work:
        broker = Broker(system, client, Path(work).resolve(), settings, tls, port)
        broker.start()
        try:
            yield broker
        finally:
            broker.process.kill()
            broker.process.wait()


def parse_arguments(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Adds the common arguments. The result also has the attribute client."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.epilog = "The variables PORT and DATA select the broker's port and the directory for its data."
    parser.add_argument("systems", nargs="+", help="paths of binaries, of which the first is the client, or kafka")
    parser.add_argument("--rounds", type=int, default=3, help="how often the systems take turns (default 3)")
    args = parser.parse_args()
    binaries = [system for system in args.systems if system != KAFKA]
    if not binaries or not all(map(os.path.isfile, binaries)):
        parser.error("every system must be kafka or the path of a binary, and one must be a binary")
    args.client = os.path.abspath(binaries[0])
    return args


def compare(systems: list[str], rounds: int, measure: Callable[[str], Iterable[tuple[str, Figures]]]) -> None:
    """Measures the systems in turn. It prints each result to stderr as JSON, and then a table for each figure."""
    results: dict[str, dict[str, dict[str, list[float]]]] = defaultdict(lambda: defaultdict(lambda: defaultdict(list)))
    for _ in range(rounds):
        for system in systems:
            for row, figures in measure(system):
                rounded = {figure: round(value, 3) for figure, value in figures.items()}
                print(json.dumps({"system": system, "name": row, **rounded}), file=sys.stderr, flush=True)
                for figure, value in figures.items():
                    results[figure][row][system].append(value)
    for figure, rows in results.items():
        print(f"\n| {figure} | {' | '.join(systems)} |\n|---|{'--:|' * len(systems)}")
        ratios: dict[str, list[float]] = defaultdict(list)
        for row, runs in rows.items():
            medians = {system: statistics.median(values) for system, values in runs.items()}
            cells = {system: f"{median:.{0 if median >= 100 else 2}f}" for system, median in medians.items()}
            for system in systems[1:]:
                if medians.get(systems[0]) and medians.get(system):
                    ratios[system].append(medians[systems[0]] / medians[system])
                    cells[system] += f" ({ratios[system][-1]:.2f}x)"
            print(f"| {row} | {' | '.join(cells.get(system, '-') for system in systems)} |")
        if ratios:
            means = {system: f"({statistics.geometric_mean(values):.2f}x)" for system, values in ratios.items()}
            print(f"| geometric mean | {' | '.join(means.get(system, '-') for system in systems)} |")
