"""Browser test that docs/tail.html and EventSource follow a topic, with authentication and across a broker restart."""

import json
import os
import shutil
import subprocess
import sys
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.interop.scenario import PROGRAMS
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.http_proxy import Proxy
from tests.support.cache import locked

RPK = str(Path(sys.executable).with_name("rpk"))

BROWSER = shutil.which("chromium") or shutil.which("google-chrome")
DOCS = Path(__file__).resolve().parents[2] / "docs"
pytestmark = [
    pytest.mark.interop,
    pytest.mark.timeout(240),
    pytest.mark.skipif(shutil.which("npm") is None, reason="node and npm are not installed"),
    pytest.mark.skipif(BROWSER is None, reason="chromium is not installed"),
]


@pytest.fixture(scope="module")
def playwright_home():
    """The folder whose node_modules hold playwright-core, installed on first use."""
    with locked("playwright") as cache:
        home = cache / "playwright"
        if not (home / "complete").exists():
            home.mkdir(exist_ok=True)
            (home / "package.json").write_text('{"private": true}')
            words = ["npm", "install", "--silent", "--no-audit", "--no-fund", "playwright-core@1"]
            subprocess.run(words, cwd=home, check=True, timeout=180)
            (home / "complete").touch()
        return home


@pytest.fixture
def page_url():
    """The URL of docs/tail.html on a local static file server."""

    class Quiet(SimpleHTTPRequestHandler):
        def log_message(self, *_arguments):
            """Suppress request logging."""

    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Quiet, directory=str(DOCS))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://localhost:{server.server_port}/tail.html"
        server.shutdown()


class Browser:
    """A Chromium instance that is driven step by step through tail_page.mjs."""

    def __init__(self, home: Path, url: str) -> None:
        script = PROGRAMS / "tail_page.mjs"
        self._process = subprocess.Popen(
            ["node", str(script), str(BROWSER), url],
            env={**os.environ, "PLAYWRIGHT_HOME": str(home)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def __call__(self, step: str, argument: object = None) -> object:
        """Run one step and return its result."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.write(json.dumps([step, argument]) + "\n")
        self._process.stdin.flush()
        response = json.loads(self._process.stdout.readline())
        assert response["faults"] == []
        return response["answer"]

    def close(self) -> None:
        """Close the browser, then its driver."""
        self._process.communicate(timeout=60)


def run_rpk(broker: BrokerProcess, *words: str) -> None:
    environment = {**os.environ, "RPK_BROKERS": broker.bootstrap, "RPK_ADMIN_HOSTS": broker.admin_url}
    subprocess.run([RPK, *words], env=environment, check=True, stdout=subprocess.DEVNULL)


def test_a_page_follows_a_topic(tmp_path, playwright_home, page_url):
    broker = BrokerProcess(tmp_path, proxy={}, cluster={"auto_create_topics_enabled": True}).start()
    browser = Browser(playwright_home, page_url)
    try:
        proxy = Proxy(broker.proxy_url)
        rpk = partial(run_rpk, broker)
        rpk("topic", "create", "orders")
        rpk("security", "user", "create", "me", "-p", "se:cret")
        proxy.produce("orders", {"key": "<b>tea</b>", "value": {"count": 1}})

        query = f"topic=orders&offset=beginning&address={broker.proxy_url}"
        browser("open", query)
        browser("state", "Failed to fetch")  # the page's host is not allowed yet
        rpk("cluster", "config", "set", "http_allowed_hosts", "[localhost]")
        first = ["0:0", '"<b>tea</b>"', '{"count": 1}']
        assert browser("rows", 1) == [first]

        browser("listen", f"{broker.proxy_url}/topics/orders/stream?offset=beginning")
        assert browser("heard", 1) == [0]

        broker.kill()
        broker.start()
        proxy.produce("orders", {"value": 2})
        assert browser("rows", 2) == [["0:1", "", "2"], first]
        assert browser("heard", 2) == [0, 1]

        rpk("cluster", "config", "set", "enable_sasl=true", "superusers=[me]")
        browser("login", {"user": "me", "password": "wrong"})
        browser("state", "wrong password")
        browser("login", {"user": "me", "password": "se:cret"})
        assert browser("rows", 2) == [["0:1", "", "2"], first]
        browser("stop")
        browser("state", "Stopped")
    finally:
        browser.close()
        broker.kill()
