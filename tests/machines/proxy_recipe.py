# SPDX-License-Identifier: GPL-2.0-or-later
"""The recipe of docs/howto/proxy.md on lab machines, for its test and for the benchmark. The backend runs here."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.examples import FOLDER
from tests.lab.client_protocols import SLOW_PATH, Http
from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.lab.machines.machine import NET, SWITCH_NUMBER
from tests.machines.cluster import Cluster
from tests.real.support.recipes import Reader, section

PAGE = "proxy.md"
ADDRESS = "192.0.2.100"
RESOURCE = "proxy-address"
ANSWER_TIMEOUT_S = 8
"""The page's timeout for clients."""
ROLL_TIMEOUT_S = 600
"""The limit for the page's commands, of which the roll takes longest."""
BACKEND = (f"{NET}.{SWITCH_NUMBER}", 8080)
SWITCHOVER = f"ha resource move {RESOURCE}"
SWITCHOVER_IN_PACEMAKER = f"crm_resource -r {RESOURCE} --move && crm_resource --wait && crm_resource -r {RESOURCE} -U"
_FILES = {"nginx": ">/etc/nginx/sites-available/default", "haproxy": ">>/etc/haproxy/haproxy.cfg"}
_BACKENDS = dict.fromkeys(("192.0.2.21", "192.0.2.22"), BACKEND[0])


def servers() -> Image:
    """Return Debian with nginx, and without the product."""
    return images.debian()


def reader(cluster: Cluster, changes: dict[str, str] | None = None) -> Reader:
    return Reader(cluster.nodes, partial(cluster.run, timeout_s=ROLL_TIMEOUT_S), _FILES, _BACKENDS | (changes or {}))


def prepare(cluster: Cluster, changes: dict[str, str] | None = None) -> None:
    """Configure nginx on every node, and leave it stopped. This needs no cluster manager."""
    reader(cluster, changes).follow(section(PAGE, "Prepare nginx", "Add the address"))


def configuration() -> str:
    return (FOLDER / "proxy.yaml").read_text()


class _Backend(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(BACKEND, _Handler)
        self.numbers: set[int] = set()
        self.ending = threading.Event()

    def server_bind(self) -> None:
        """Leave out the look-up of the address's name, since the lab has no name service."""
        self.socket.bind(self.server_address)


class _Handler(BaseHTTPRequestHandler):
    server: _Backend

    def do_PUT(self) -> None:
        self.server.numbers.add(int(self.path.lstrip("/")))
        self.send_response(HTTPStatus.NO_CONTENT)
        self.end_headers()

    def do_GET(self) -> None:
        assert self.path == SLOW_PATH, self.path
        self.server.ending.wait()

    def log_message(self, *arguments: object) -> None:
        """Log nothing."""


@contextlib.contextmanager
def service(cluster: Cluster, address: str = ADDRESS) -> Iterator[Http]:
    """Run the backend on the lab's switch, and yield the service that the proxy offers at this address."""
    with cluster.machines.network():
        backend = _Backend()
    thread = threading.Thread(target=backend.serve_forever)
    thread.start()
    try:
        yield Http(address, 80, backend.numbers.copy, ANSWER_TIMEOUT_S)
    finally:
        backend.ending.set()
        backend.shutdown()
        thread.join()
        backend.server_close()
