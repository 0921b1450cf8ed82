"""The fixture `highwater` gives each test its own simulated cluster, which `highwater sim serve` runs."""

import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading
import urllib.error
import urllib.request

import pytest

TIMEOUT = 120  # seconds for a start, a stop or a request
NOT_FIRED = 10  # the exit code for a fault that never fired
CLUSTER = pytest.StashKey()


class Cluster:
    """A running cluster. `bootstrap` is the value for bootstrap.servers, and `control` the URL of its endpoint."""

    def __init__(self, topics=None, nodes=3, seed=1, configs=None):
        """`topics` maps names to partition counts, and `configs` holds broker configs."""
        binary = os.environ.get("HIGHWATER_BINARY", "highwater")
        command = [binary, "sim", "serve", "--output=json", "--port=0", "--control=0"]
        command += [f"--nodes={nodes}", f"--seed={seed}"]
        command += [f"--topic={name}:{count}" for name, count in (topics or {}).items()]
        command += [f"--set={key}={value}" for key, value in (configs or {}).items()]
        self.seed = seed
        self._http = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self._stderr = tempfile.TemporaryFile("w+")
        try:
            self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=self._stderr, text=True)
        except OSError as error:
            self._stderr.close()
            raise RuntimeError(f"cannot run {binary}: put it on PATH, or set HIGHWATER_BINARY") from error
        deadline = threading.Timer(TIMEOUT, self._process.kill)
        deadline.start()
        first = self._process.stdout.readline()
        deadline.cancel()
        threading.Thread(target=self._discard_output, daemon=True).start()
        if not first:
            self.close()
            raise RuntimeError(f"{binary} exited without starting a cluster")
        ready = json.loads(first)
        self.bootstrap, self.control = ready["bootstrap"], ready["control"]

    def _discard_output(self):
        with self._process.stdout as lines:  # a full pipe would block the cluster
            for _ in lines:
                pass

    def _request(self, method, path, lines=(), wait=0):
        __tracebackhide__ = True
        request = urllib.request.Request(self.control + path, "\n".join(lines).encode() or None, method=method)
        try:
            with self._http.open(request, timeout=wait + TIMEOUT) as response:
                return response.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                kind = {400: ValueError, 409: AssertionError}.get(error.code, RuntimeError)
                raise kind(error.read().decode().strip()) from None

    def inject(self, *faults, new_clients=False):
        """Injects faults such as "kill leader:orders:0 for=2s", and returns without waiting for them.

        Raises ValueError for an invalid fault, and for a client that has not connected unless `new_clients` is set.
        """
        __tracebackhide__ = True
        self._request("POST", "/faults?new-clients=" + json.dumps(bool(new_clients)), faults)

    def heal(self):
        """Ends the faults that are in effect."""
        self._request("POST", "/heal")

    def require(self, *assertions, timeout=30):
        """Waits up to `timeout` seconds for assertions such as "no-duplicates orders", or raises AssertionError."""
        __tracebackhide__ = True
        self._request("POST", f"/assertions?timeout={timeout:f}s", assertions, timeout)

    def status(self):
        """Returns a dict with the clients and the state of each fault."""
        return json.loads(self._request("GET", "/status"))

    def timeline(self, limit=0):
        """Returns the timeline as text: the `limit` most relevant lines, or all."""
        return self._request("GET", f"/timeline?limit={limit}")

    def explain(self, name):
        """Returns a short timeline and the faults that did not fire, and saves the whole timeline as a page."""
        try:
            text = self.timeline(50)
            for fault in self.status()["faults"]:
                if "reason" in fault:
                    text += 'Fault "{fault}" did not fire: {reason}\n'.format(**fault)
            directory = pathlib.Path(os.environ.get("HIGHWATERTEST_ARTIFACTS") or tempfile.mkdtemp("", "highwater-"))
            directory.mkdir(parents=True, exist_ok=True)
            page = directory / (re.sub(r"[^\w.-]+", "_", name)[-200:] + ".html")
            page.write_text(self._request("GET", "/timeline?format=html"), "utf-8")
            return f"{text}Whole timeline: {page}"
        except OSError as error:
            return f"The timeline is not available: {error}"

    def close(self):
        """Stops the cluster. Raises RuntimeError if it could not run, or if the brokers failed their own checks."""
        self._process.terminate()
        try:
            code = self._process.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            self._process.kill()
            code = self._process.wait()
        with self._stderr:
            self._stderr.seek(0)
            if code not in (0, NOT_FIRED):  # the test has reported faults that did not fire
                raise RuntimeError(f"highwater exited with {code}: {self._stderr.read().strip()}")


@pytest.fixture
def highwater(request):
    """A simulated cluster. The marker `highwater` configures it. The test fails unless a fault fires."""
    marker = request.node.get_closest_marker("highwater")
    cluster = Cluster(*marker.args, **marker.kwargs) if marker else Cluster()
    request.node.stash[CLUSTER] = cluster
    yield cluster
    cluster.close()


def pytest_configure(config):
    config.addinivalue_line("markers", "highwater(topics, nodes, seed, configs): configures the fixture highwater")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    """Checks the faults as part of the test, so that the result is a failure and not an error of the fixture."""
    __tracebackhide__ = True
    result = yield
    if CLUSTER in item.stash:
        item.stash[CLUSTER]._request("GET", "/faults/check")
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """Adds the timeline to the report of a failure."""
    report = yield
    if report.failed and call.when != "teardown" and CLUSTER in item.stash:
        cluster = item.stash[CLUSTER]
        report.sections.append((f"Highwater timeline with seed {cluster.seed}", cluster.explain(item.nodeid)))
    return report
