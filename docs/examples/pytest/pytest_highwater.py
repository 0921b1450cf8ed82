"""The fixture `highwater` gives each test its own simulated cluster, which `highwater sim serve` runs."""

import dataclasses
import json
import os
import pathlib
import random
import re
import shlex
import subprocess
import tempfile
import threading
import urllib.error
import urllib.request

import pytest
from _pytest.runner import runtestprotocol  # pytest has no public way to run a test again

TIMEOUT = 120  # seconds for a start, a stop or a request
NOT_FIRED = 10  # the exit code for a fault that never fired
CASE_ENV = "HIGHWATERTEST_CASE"
CLUSTER = pytest.StashKey()
RUN = pytest.StashKey()


@dataclasses.dataclass
class Case:
    """The seed of a cluster, and lists of faults in which each follows the one before it."""

    seed: int
    chains: list

    @classmethod
    def parse(cls, text):
        seed, *faults = [part.strip() for part in text.split(";")]
        if not re.fullmatch(r"seed=\d+", seed):
            raise pytest.UsageError(f"{CASE_ENV} starts with {seed!r}, expected seed=NUMBER")
        return cls(int(seed.removeprefix("seed=")), [faults])

    def faults(self):
        return [fault for chain in self.chains for fault in chain]

    def __str__(self):
        return "; ".join([f"seed={self.seed}", *self.faults()])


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

    def cases(self, seed, count, longest):
        """Returns random cases around what the clients have done. Their faults last up to `longest` seconds."""
        __tracebackhide__ = True
        cases = json.loads(self._request("GET", f"/cases?seed={seed}&count={count}&longest={longest:f}s"))
        return [Case(case["seed"], case["chains"]) for case in cases]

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
    args, kwargs = (marker.args, marker.kwargs) if marker else ((), {})
    run = request.node.stash.get(RUN, None)
    case = run and run.case
    if case:
        args, kwargs = args[:2], {**dict(zip(["seed", "configs"], args[2:])), **kwargs, "seed": case.seed}
    cluster = Cluster(*args, **kwargs)
    request.addfinalizer(cluster.close)
    request.node.stash[CLUSTER] = cluster
    if case and case.faults():
        cluster.inject(*case.faults(), new_clients=True)
    return cluster


class Run:
    """One run of a test in a search. Without a case, it gets the cases from its cluster with `derive`."""

    def __init__(self, item, nextitem, case=None, derive=None):
        self.case, self.derive, self.cases, self.fired = case, derive, [], 0
        item.stash[RUN] = self
        if CLUSTER in item.stash:
            del item.stash[CLUSTER]
        item._report_sections.clear()  # the captured output of earlier runs
        self.reports = runtestprotocol(item, log=False, nextitem=nextitem)
        self.failure = next((report for report in self.reports if report.failed), None)

    def place(self):
        """Returns the phase and the exception's line of the failure, or None."""
        if not self.failure:
            return None
        crash = getattr(self.failure.longrepr, "reprcrash", None)
        return self.failure.when, crash and (crash.path, crash.lineno)


def shrink(item, nextitem, failed):
    """Drops the chains, and then the ends of chains, without which the test fails in the same place."""
    for keep in (0, 1):
        for i in reversed(range(len(failed.case.chains))):
            chains = list(failed.case.chains)
            if len(chains[i]) > keep:
                chains[i] = chains[i][:keep]
                run = Run(item, nextitem, Case(failed.case.seed, chains))
                if run.place() == failed.place():
                    failed = run
    return failed


def search(item, nextitem, cases=20, longest=5):
    """Returns the run to report: the simplest that failed, or else the last."""
    seed = item.config.getoption("highwater_seed")
    seed = random.SystemRandom().randrange(2**32) if seed is None else seed
    count = item.config.getoption("highwater_search") or cases
    first = run = Run(item, nextitem, derive=lambda cluster: cluster.cases(seed, count, longest))
    if first.failure:
        first.failure.sections.append(("Highwater search", "The run without faults failed, so there was no search."))
    fired = 0
    for number, case in enumerate([] if first.failure else first.cases, 1):
        run = Run(item, nextitem, case)
        fired += run.fired
        if run.failure:
            run = shrink(item, nextitem, run)
            repeat = f"{CASE_ENV}={shlex.quote(str(run.case))} pytest {shlex.quote(relative_id(item))}"
            text = f"Case {number} of --highwater-seed={seed} failed.\nCase: {run.case}\nRepeat: {repeat}"
            run.failure.sections.append(("Highwater search", text))
            return run
    if run is not first and not fired:
        run.reports[1].outcome = "failed"
        run.reports[1].longrepr = f"no fault fired in {count} cases of --highwater-seed={seed}: run more cases"
    return run


def relative_id(item):
    """Returns the argument that selects a test from the directory in which pytest was started."""
    return os.path.relpath(item.path, item.config.invocation_params.dir) + "::" + item.nodeid.partition("::")[2]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item, nextitem):
    """Runs a search, or the case in HIGHWATERTEST_CASE, and reports it as one test."""
    marker, text = item.get_closest_marker("highwater_search"), os.environ.get(CASE_ENV)
    wanted = marker or text or item.config.getoption("highwater_search")
    if not wanted or "highwater" not in getattr(item, "fixturenames", ()):
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    if text:
        run = Run(item, nextitem, Case.parse(text))
    else:
        run = search(item, nextitem, *(marker.args if marker else ()), **(marker.kwargs if marker else {}))
    for report in run.reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def pytest_addoption(parser):
    group = parser.getgroup("highwater")
    group.addoption("--highwater-search", type=int, metavar="CASES", help="rerun each test with random faults")
    group.addoption("--highwater-seed", type=int, metavar="SEED", help="seed of the searches (default: random)")


def pytest_configure(config):
    config.addinivalue_line("markers", "highwater(topics, nodes, seed, configs): configures the fixture highwater")
    config.addinivalue_line("markers", "highwater_search(cases, longest): reruns the test with random faults")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    """Checks the faults as part of the test, so that the result is a failure and not an error of the fixture."""
    __tracebackhide__ = True
    result = yield
    cluster, run = item.stash.get(CLUSTER, None), item.stash.get(RUN, None)
    if cluster and run:
        run.fired = cluster.status()["fired"]
        run.cases = run.derive(cluster) if run.derive else []
    repeats_faults = run and os.environ.get(CASE_ENV) and run.case.faults()
    if cluster and (not run or run.fired or repeats_faults):  # a search needs faults to fire only in some of its cases
        cluster._request("GET", "/faults/check")
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """Adds the timeline to the report of a failure."""
    report = yield
    if report.failed and call.when != "teardown" and CLUSTER in item.stash:
        cluster = item.stash[CLUSTER]
        report.sections.append((f"Highwater timeline with seed {cluster.seed}", cluster.explain(item.nodeid)))
    return report
