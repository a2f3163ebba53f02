# SPDX-License-Identifier: GPL-2.0-or-later
"""A site from three pages of the manual: the proxy passes each request to the shop, which stores it in PostgreSQL."""

from __future__ import annotations

import contextlib
import shlex
from dataclasses import dataclass

import psycopg

from tests.documents import REPOSITORY, blocks
from tests.lab.client_protocols import Http
from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.machines import postgresql_recipe, proxy_recipe
from tests.machines.reader import with_logrotate
from tests.machines.services import RECORDING
from tests.real.programs.database_chaos import postgresql
from tests.real.programs.database_chaos.site import Site

PAGE = REPOSITORY / "docs/howto/own-application.md"
ADDRESS = "192.0.2.101"
ADDRESSES = (proxy_recipe.ADDRESS, ADDRESS, postgresql_recipe.ADDRESS)
ORDERS = "CREATE TABLE orders (number INTEGER PRIMARY KEY); GRANT ALL ON orders TO client"
SERVER = """
import subprocess, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_PUT(self):
        insert = f"INSERT INTO orders VALUES ({int(self.path[1:])})"
        done = subprocess.run([sys.argv[1], "-XAtq", sys.argv[2], "-c", insert], stderr=subprocess.DEVNULL)
        self.send_response(503 if done.returncode else 204)
        self.end_headers()

    def log_message(self, *arguments):
        pass

ThreadingHTTPServer(("", 8080), Handler).serve_forever()
"""


def servers() -> Image:
    return with_logrotate(images.postgresql())


def _file_of_page(beginning: str) -> str:
    (text,) = (block.text for block in blocks(PAGE) if block.text.startswith(beginning))
    return text


def prepare(site: Site) -> None:
    """Add the services to a cluster with a fence device. Every node also serves the console and the metrics."""
    cluster = site.cluster
    postgresql.prepare(site)
    postgresql.sql(site, site.primary(), ORDERS)

    connection = shlex.quote(f"{postgresql_recipe.service().connection} sslmode=disable")
    command = f"/opt/shop/current/server.py {postgresql_recipe.PROGRAMS}/psql {connection}"
    unit = _file_of_page("[Service]").replace("-m http.server 8080", command)
    for machine in cluster.machines:
        machine.write("/opt/shop/1/server.py", SERVER)
        machine.write("/etc/systemd/system/shop.service", f"{unit}\n{RECORDING.replace('%N', 'shop-server')}")
    site.run_on_all("useradd --system shop && ln -s 1 /opt/shop/current && systemctl daemon-reload && ha web enable")

    proxy_recipe.prepare(cluster, {"192.0.2.21": ADDRESS, "192.0.2.22": ADDRESS})
    _, resources, shop = _file_of_page("fencing:").partition("resources:")
    cluster["n1"].write("/root/shop.yaml", resources + shop)
    cluster["n1"].write("/root/proxy.yaml", proxy_recipe.configuration())
    cluster.run("n1", "ha apply --merge --yes shop.yaml && ha apply --merge --yes proxy.yaml")


@dataclass(frozen=True)
class Orders:
    """The service of a client that writes through the proxy."""

    errors = (*Http.errors, psycopg.Error)

    def write(self, number: int) -> None:
        Http(proxy_recipe.ADDRESS, 80, self.stored, proxy_recipe.ANSWER_TIMEOUT_S).write(number)

    def stored(self) -> set[int]:
        with contextlib.closing(postgresql.connect(postgresql_recipe.ADDRESS)) as connection:
            return {number for (number,) in connection.execute("SELECT number FROM orders")}
