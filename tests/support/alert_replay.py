"""Records scrapes of real brokers, and has promtool evaluate alert rules on them.

Each scrape is replayed for several minutes, so a rule's `for` costs no time. That would also stretch an election
into an outage, so tests record only settled states.
"""

import json
import subprocess
import time
import urllib.request
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import Any

from prometheus_client.samples import Sample

from tests.support.brokers.broker import BrokerProcess
from tests.support.prometheus import scraped_samples

MINUTES_PER_SCRAPE = 3
"""Short enough that every five-minute rate spans two scrapes."""


def _scrape(broker: BrokerProcess) -> list[Sample]:
    try:
        with urllib.request.urlopen(f"{broker.admin_url}/public_metrics", timeout=10) as response:
            return [Sample("up", {}, 1), *scraped_samples(response.read().decode())]
    except OSError:
        return [Sample("up", {}, 0)]


class Recording:
    """The scrapes of one fault, and the expected states of `alerts`. It starts with all of them silent."""

    def __init__(
        self, brokers: Sequence[BrokerProcess], alerts: Collection[str], promtool: str, rules: Path
    ) -> None:
        self._brokers = brokers
        self._alerts = alerts
        self._promtool = promtool
        self._rules = rules
        self._started = time.time()
        self._minutes = 0
        self._series: dict[str, dict[int, float]] = defaultdict(dict)
        self._checks: list[dict[str, Any]] = []
        self._fired: set[str] = set()
        self.expect()

    def values(self, name: str) -> list[float]:
        """Return a metric's current values in the order of the brokers, without recording them."""
        return [each.value for broker in self._brokers for each in _scrape(broker) if each.name == name]

    def scrape(self, minutes: int = MINUTES_PER_SCRAPE) -> None:
        """Record one scrape of each broker."""
        rules = self._rules.read_text()
        span = range(self._minutes, self._minutes + minutes)
        for instance, broker in enumerate(self._brokers):
            for sample in _scrape(broker):
                if sample.name not in rules:
                    continue
                labels = {**sample.labels, "job": "redpanda", "instance": str(instance)}
                selector = ",".join(f"{key}={json.dumps(value)}" for key, value in labels.items())
                # promtool's clock starts at 0.
                epoch = self._started if sample.name.endswith("_timestamp_seconds") else 0
                self._series[f"{sample.name}{{{selector}}}"] |= dict.fromkeys(span, sample.value - epoch)
        self._minutes = span.stop

    def expect(
        self,
        *firing: str,
        scrapes: int = 6,
        minutes: int = MINUTES_PER_SCRAPE,
        load: Callable[[], object] = lambda: time.sleep(0.1),
    ) -> None:
        """Record a phase that ends with exactly `firing` among the alerts, and has no other critical alert.

        `load` runs before each scrape.
        """
        for _ in range(scrapes):
            load()
            self.scrape(minutes)
        self._fired.update(firing)
        tested = f'ALERTS{{alertstate="firing",alertname=~"{"|".join(self._alerts)}"}}'
        critical = f'ALERTS{{alertstate="firing",severity="critical",alertname!~"{"|".join(firing)}"}}'
        self._check(f"group by (alertname) ({tested})", firing)
        self._check(f"max_over_time({critical}[{scrapes * minutes * 60 - 1}s])", ())

    def _check(self, query: str, names: Sequence[str]) -> None:
        samples = [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names]
        self._checks.append({"expr": query, "eval_time": f"{self._minutes - 1}m", "exp_samples": samples})

    def assert_cleared(self, **phase: Any) -> None:
        """Record a last phase that ends without alerts, then evaluate the expectations of all phases."""
        self.expect(**phase)
        assert self._fired == set(self._alerts)
        series = [
            {"series": name, "values": " ".join(str(values.get(at, "stale")) for at in range(self._minutes))}
            for name, values in self._series.items()
        ]
        test = {"interval": "1m", "input_series": series, "promql_expr_test": self._checks}
        path = self._rules.with_name("replay.json")
        path.write_text(json.dumps({"rule_files": [self._rules.name], "tests": [test]}))
        done = subprocess.run(
            [self._promtool, "test", "rules", path], capture_output=True, text=True, timeout=60, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
