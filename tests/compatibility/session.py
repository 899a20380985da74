"""Runs session.txt against a local cluster, and collects facts about exit codes, JSON fields, routes and metrics."""

import re
import shlex
import time
from collections.abc import Set
from pathlib import Path

import requests
from prometheus_client.parser import text_string_to_metric_families

from tests.compatibility.facts import Fact, Facts, json_values
from tests.compatibility.program import Program
from tests.support.fakes.machines import ec2_ena
from tests.support.prometheus import scraped_samples
from tests.support.waiting import WAIT_SECONDS_MAX

SCRIPT = Path(__file__).with_name("session.txt")
STEP = re.compile(
    r"(?:exit (?P<exit>\d+|any): |(?P<probe>probe): )?(?:until (?P<until>.+?): )?(?P<action>.+)"
)
PROXY_TYPE = "application/vnd.kafka.json.v2+json"
USAGE_ERROR = 2
TIMEOUTS_MAX = 4
"""After this many steps have timed out, the remaining steps are not retried."""
RECORDING_WAIT_SECONDS = 20
"""A shorter timeout for recording, because an older release never reaches some states."""


def observe(program: Program, released_facts: Set[Fact] = frozenset()) -> Session:
    session = Session(program, released_facts)
    (program.home / "machine").mkdir()
    ec2_ena(program.home / "machine")
    try:
        for line in SCRIPT.read_text().splitlines():
            if line and not line.startswith("#"):
                session.step(line)
    finally:
        program.run("container", "purge", "--yes")
    return session


class Session:
    """One run of the script. `failures` lists the steps with an unexpected result, which add no facts."""

    def __init__(self, program, released_facts):
        self.facts = Facts()
        self.failures: dict[str, str] = {}
        self._program = program
        self._released_facts = released_facts
        self._brokers = []
        self._timeouts_left = TIMEOUTS_MAX

    def step(self, line):
        step = STEP.fullmatch(line)
        action = step["action"]
        kind, _, rest = action.partition(" ")
        if kind == "file":
            name, _, text = rest.partition(" ")
            (self._program.home / name).write_text(text.replace("\\n", "\n") + "\n")
            return
        perform = {"rpk": self._command, "metrics": self._metrics}.get(kind, self._request)
        # Read-only steps are retried while a recorded fact is missing, because gauges and reports may lag.
        repeatable = (
            kind == "metrics" or step["until"] or (rest.startswith("GET ") and "/instances/" not in rest)
        )
        required_facts = {fact for fact in self._released_facts if fact[0] == action}
        seconds = WAIT_SECONDS_MAX if self._released_facts else RECORDING_WAIT_SECONDS
        deadline = time.monotonic() + (seconds if self._timeouts_left > 0 else 0)
        while True:
            text = perform(action, step["exit"] or step["probe"] or "0")
            reached = text is None or re.search(step["until"] or "", text)
            if not repeatable or (reached and required_facts <= self.facts.all_facts):
                return
            if time.monotonic() > deadline:
                self._timeouts_left -= 1
                self.failures.setdefault(action, f"waited in vain; the last answer was {str(text)[:500]}")
                return
            time.sleep(0.1)

    def _command(self, action, expected):
        """Run a command and return its output; None if the release does not have the command."""
        line, _, stdin = action.replace("$HOME", str(self._program.home)).partition(" <<< ")
        args = shlex.split(line)[1:]
        result = self._program.run("--format", "json", *args, stdin=stdin.replace("\\n", "\n") + "\n")
        if str(result.status) not in (("0", "10") if expected == "any" else (expected,)):
            self.failures[action] = f"exit {result.status}: {(result.stderr or result.stdout)[-500:]}"
            return None if result.status == USAGE_ERROR else ""
        self.failures.pop(action, None)
        for value in json_values(result.stdout):
            self.facts.add_json(action, value)
        if expected == "any":
            return result.stdout
        self.facts.add(action, f"exit {expected}")
        # The error is the last line, after any warnings. Whether it has a hint depends on the state.
        for value in json_values(result.stderr.strip().rpartition("\n")[2]):
            self.facts.add_json(action, value | {"hint": None} if "hint" in value else value, "stderr")
        return result.stdout

    def _addresses(self, service):
        if not self._brokers:
            self._brokers = self._program.json("container", "status")[:3]
        key = {"registry": "schema_registry"}.get(service, service) + "_address"
        return [f"http://{broker[key]}" for broker in self._brokers if broker.get(key)]

    def _request(self, action, expected):
        """Send an HTTP request to broker 0 and return the response body; None if the release does not have
        the route.
        """
        service, method, path, *body = action.split(" ", 3)
        self.failures[action] = "no such route"
        for url in self._addresses(service)[:1]:
            headers = {"Content-Type": "application/json"}
            if service == "proxy":
                headers = {"Content-Type": PROXY_TYPE, "Accept": f"{PROXY_TYPE}, */*"}
            options = {"headers": headers, "timeout": WAIT_SECONDS_MAX}
            with requests.request(method, url + path, data="".join(body), stream=True, **options) as response:
                text = "" if "event-stream" in response.headers.get("Content-Type", "") else response.text
            if response.status_code == 405 or (
                response.status_code == 404 and text == requests.get(f"{url}/no/such/route", **options).text
            ):
                return None
            if expected == "probe":
                del self.failures[action]
                self.facts.add(action, "is routed")
                return ""
            if not response.ok:
                self.failures[action] = f"status {response.status_code}: {text[:500]}"
                return ""
            del self.failures[action]
            self.facts.add(action, f"status {response.status_code}")
            for value in json_values(text):
                if path == "/v1/cluster_config/schema":  # the names are in settings.txt
                    value["properties"] = list(value["properties"].values())
                self.facts.add_json(action, value)
            return text
        return None

    def _metrics(self, action, _expected):
        """Collect the metrics of all brokers, since some are reported only by a leader."""
        for url in self._addresses("admin"):
            text = requests.get(url + action.split()[1], timeout=WAIT_SECONDS_MAX).text
            for family in text_string_to_metric_families(text):
                self.facts.add(action, f"{family.name} {family.type}")
            for sample in scraped_samples(text):
                self.facts.add(action, *(f"{sample.name} has the label {each}" for each in sample.labels))
                self.facts.add(action, f"{sample.name} has samples", implied=bool(sample.labels))
        return ""
