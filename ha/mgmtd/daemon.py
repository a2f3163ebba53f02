# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs mgmtd: reads its settings, binds its socket and serves until SIGTERM or SIGINT."""

from __future__ import annotations

import argparse
import errno
import gc
import logging
import signal
import socket
import sys
from collections.abc import Sequence
from pathlib import Path

from litestar import Litestar
from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.directives import ConfigError
from ha.lib.escaping import printable_lines
from ha.mgmtd.app import create_app
from ha.mgmtd.follower import Follower
from ha.mgmtd.node import Node
from ha.mgmtd.process import drop_privileges
from ha.mgmtd.security.certificate_files import certificate_files, require_tls_beyond_loopback
from ha.mgmtd.security.connections import LimitedServer
from ha.mgmtd.security.tls import Tls
from ha.mgmtd.settings import Address, parse_address, read_settings
from ha.playground import layout
from ha.root import Root, RootError

SHUTDOWN_TIMEOUT_S = 2
STALLED_CLIENT_TIMEOUT_MS = 30_000
"""The kernel drops a client that accepts no data for so long, which frees its event stream."""
THREAD_SWITCH_S = 0.0005
"""While a thread reads a large CIB, each system call of a health check waits this long for the interpreter."""

_BIND_REMEDIES = {
    errno.EADDRINUSE: "the port is in use; stop the program that has it, perhaps another mgmtd, or choose another port",
    errno.EADDRNOTAVAIL: "this machine does not have that address",
    errno.EACCES: "ports below 1024 need privileges; choose a higher one",
}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run mgmtd with a command line, and return the exit code."""
    parser = argparse.ArgumentParser(prog="mgmtd", description="Serve the cluster's HTTP API and web console.")
    parser.add_argument("--root", metavar="DIR", help="the node's root directory")
    parser.add_argument("--listen", metavar="ADDRESS:PORT", help="overrides mgmtd.cf; port 0 picks a free port")
    parser.add_argument("--playground", metavar="DIR", type=Path, help="serve this playground through any living node")
    options = parser.parse_args(arguments)
    try:
        serve(Root.choose(options.root), options.listen, options.playground)
    except (ClientError, RootError) as error:
        print(f"mgmtd: {printable_lines(str(error))}", file=sys.stderr)
        return error.code if isinstance(error, ClientError) else Exit.USAGE
    return Exit.OK


def serve(root: Root, listen: str | None = None, playground: Path | None = None) -> None:
    """Print the URL and serve until a signal ends the process. Raises ClientError if mgmtd cannot start.

    With `playground`, its first node takes the place of `root`.
    """
    logging.basicConfig(level=logging.INFO, format="%(asctime)s mgmtd %(levelname)s: %(message)s")
    try:
        place = layout.load(playground) if playground else None
        node = Node(place.root(place.nodes[0]) if place else root, place)
        settings = read_settings(node.home)
        address = settings.listen if listen is None else parse_address(listen)
    except (ConfigError, layout.PlaygroundError) as error:
        raise ClientError(Exit.CONFIGURATION, str(error)) from error
    files = certificate_files(node.home, settings)
    require_tls_beyond_loopback(address, files)
    with _listening(address) as listener:
        drop_privileges(node.home)
        settings = replace(settings, listen=Address(address.host, listener.getsockname()[1]))
        tls = Tls(files) if files else None
        server = _Server(create_app(node, settings, tls), tls)
        gc.freeze()  # keeps the collection after each reading of the CIB short
        sys.setswitchinterval(THREAD_SWITCH_S)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, _exit)  # uvicorn raises the signal again after its shutdown
        print(f"listening on {'https' if tls else 'http'}://{settings.listen}/", flush=True)
        server.run([listener])


class _Server(LimitedServer):
    """Ends the event streams first when it shuts down, because uvicorn waits for open responses."""

    def __init__(self, app: Litestar, tls: Tls | None) -> None:
        super().__init__(
            app, tls, ws="none", loop="asyncio", log_config=None, log_level="warning", access_log=False,
            server_header=False, proxy_headers=False, timeout_graceful_shutdown=SHUTDOWN_TIMEOUT_S,
        )  # fmt: skip
        self._follower: Follower = app.state.follower

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        self._follower.close()
        await super().shutdown(sockets)


def _exit(_number: int, _frame: object) -> None:
    sys.exit(Exit.OK)


def _listening(address: Address) -> socket.socket:
    family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
    try:
        listener = socket.create_server(
            (address.host, address.port), family=family, dualstack_ipv6=address.host == "::"
        )
    except OSError as error:
        cause = _BIND_REMEDIES.get(error.errno or 0, error.strerror)
        raise ClientError(Exit.UNAVAILABLE, f"cannot listen on {address}: {cause}") from error
    # Connections inherit both options. Without the first, each body waits 40 ms for the header's acknowledgement.
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, STALLED_CLIENT_TIMEOUT_MS)
    return listener
