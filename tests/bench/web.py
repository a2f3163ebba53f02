# SPDX-License-Identifier: GPL-2.0-or-later
"""Latency and memory of mgmtd: python -m tests.bench.web [--resources 20] [--reps 20]

Starts a playground of three nodes, and mgmtd on n1. A change puts n3 into maintenance or takes it out. It is timed from
the request to the CIB until the frame in which Chromium shows it or, without Chromium, until its event arrives. Each
health check opens a new connection, as a load balancer does. Memory is read after all main routes have been used.
"""

from __future__ import annotations

import argparse
import contextlib
import http.client
import json
import re
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
from playwright.sync_api import sync_playwright

from ha.cib.msg import Write
from ha.ipc.client import Connection
from ha.root import Root
from tests.bench.footprint import look, pause
from tests.real.support import cluster
from tests.real.support.browser import CHROMIUM
from tests.real.support.mgmtd_server import Mgmtd, serving

CHANGE_TARGET_MS = 300
HEALTH_TARGET_MS = 10
MEMORY_TARGET_MB = 80
HEALTH_CHECKS = 500
READS = (
    "/", "/openapi.json", "/metrics", "/health", "/v1/status", "/v1/links", "/v1/config", "/v1/fencing", "/v1/timeline",
    "/v1/resources/r0/explain", "/v1/resources/r0/dependencies",
)  # fmt: skip
SHOWN_AT = """wanted => {
    const header = document.querySelector('[aria-label="Node n3"] header');
    return header && /maintenance/i.test(header.textContent) === wanted && Date.now();
}"""

Watcher = Callable[[bool], float]
"""Waits until n3 is shown in maintenance, or out of it, and returns that moment in Unix seconds."""


@contextlib.contextmanager
def watching_page(server: Mgmtd, token: str, chromium: str) -> Iterator[Watcher]:
    with sync_playwright() as playwright, playwright.chromium.launch(executable_path=chromium) as browser:
        page = browser.new_page(bypass_csp=True)  # Playwright evaluates the condition as a string
        page.goto(f"{server.url}/#token={token}")
        yield lambda wanted: page.wait_for_function(SHOWN_AT, arg=wanted, polling="raf").json_value() / 1000


@contextlib.contextmanager
def watching_events(client: httpx.Client) -> Iterator[Watcher]:
    with client.stream("GET", "/v1/events") as response:
        lines = response.raise_for_status().iter_lines()

        def arrives(wanted: bool) -> float:
            event = ""
            for line in lines:
                field, _, value = line.partition(": ")
                if field == "event":
                    event = value
                elif field == "data" and event == "status":
                    states = {node["name"]: node["state"] for node in json.loads(value)["nodes"]}
                    if (states["n3"] == "maintenance") == wanted:
                        return time.time()
            raise AssertionError("the event stream has ended")

        yield arrives


def change_times_ms(root: Root, shown_at: Watcher, reps: int) -> list[float]:
    times = []
    shown_at(False)
    with Connection.open(root, "cib", program="ha") as cib:
        for wanted in (True, False) * max(1, reps // 2):
            pause(0.5)
            xml = (
                '<node id="3"><instance_attributes id="bench">'
                f'<nvpair id="bench-maintenance" name="maintenance" value="{str(wanted).lower()}"/>'
                "</instance_attributes></node>"
            )
            write = Write(request_id=cib.new_request_id(), operation="modify", xml=xml, allow_create=True)
            began = time.time()
            cib.send(write)
            times.append((shown_at(wanted) - began) * 1000)
    return times


def health_times_ms(server: Mgmtd) -> list[float]:
    times = []
    for _ in range(HEALTH_CHECKS):
        pause(0.01)
        began = time.perf_counter()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=30)) as link:
            link.request("GET", "/health/resources/r0")
            response = link.getresponse()
            body = response.read()
        times.append((time.perf_counter() - began) * 1000)
        assert response.status == 200, body
    return times


def use_routes(client: httpx.Client) -> None:
    for _ in range(5):
        for path in READS:
            client.get(path).raise_for_status()
    configuration = client.get("/v1/config")
    headers = {"Content-Type": "application/yaml", "If-Match": configuration.headers["etag"]}
    client.post("/v1/plan", content=configuration.text, headers=headers).raise_for_status()
    client.put("/v1/config", content=configuration.text, headers=headers).raise_for_status()
    client.post("/v1/nodes/n2/standby?dry_run=true").raise_for_status()
    client.post("/v1/resources/r0/cleanup").raise_for_status()
    client.post("/v1/rehearse").raise_for_status()


def show_times(what: str, times: list[float], target_ms: int) -> None:
    print(
        f"{what}: median {statistics.median(times):.1f} ms, worst of {len(times)} {max(times):.1f} ms "
        f"(target {target_ms} ms)",
        flush=True,
    )


def show_memory(pid: int) -> None:
    status = Path(f"/proc/{pid}/status").read_text()
    peak, now = (int(kilobytes) / 1024 for kilobytes in re.findall(r"Vm(?:HWM|RSS):\s+(\d+) kB", status))
    print(
        f"memory of mgmtd: RSS {now:.1f} MB, at its peak {peak:.1f} MB, PSS {look(pid).pss / 1024:.1f} MB "
        f"(target {MEMORY_TARGET_MB} MB)"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--resources", type=int, default=20)
    parser.add_argument("--reps", type=int, default=20, help="how many changes are timed")
    parser.add_argument("--no-browser", action="store_true", help="time the event even if Chromium is installed")
    options = parser.parse_args()
    chromium = None if options.no_browser else CHROMIUM
    resources = "".join(
        f'<primitive id="r{number}" class="ocf" provider="heartbeat" type="Dummy"/>'
        for number in range(options.resources)
    )
    location = '<rsc_location id="r0-n1" rsc="r0" node="n1" score="INFINITY"/>'
    with cluster.running(3) as c:
        c.load(
            f"<configuration><resources>{resources}</resources><constraints>{location}</constraints></configuration>"
        )
        c.settle()
        root = c.layout.root("n1")
        token = c.run("n1", "ha", "web", "token", "create", "bench", "--role", "admin").stdout.strip()
        with serving(c.folder / "mgmtd.log", "--root", root.prefix) as server, server.client(token) as client:
            with watching_page(server, token, chromium) if chromium else watching_events(client) as shown_at:
                times = change_times_ms(root, shown_at, options.reps)
            show_times("a change reaches the page" if chromium else "a change's event arrives", times, CHANGE_TARGET_MS)
            show_times("/health/resources/ID", health_times_ms(server), HEALTH_TARGET_MS)
            use_routes(client)
            show_memory(server.process.pid)
    return 0


if __name__ == "__main__":
    sys.exit(main())
