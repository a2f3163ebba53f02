# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines with real files in root directories, fake services, and a remote shell that fails when it is told to."""

from __future__ import annotations

import threading
from pathlib import Path

from ha.admin.backup import destroying, restoring, stored_state
from ha.admin.backup.node import Node
from ha.admin.services import Services
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.playground.layout import free_udp_ports
from ha.root import Root
from ha.runner import secrets

NAMES = ("n1", "n2", "n3")
WEB = '<primitive id="web" class="ocf" provider="test" type="told"/>'
TICKETS = '<tickets><ticket_state id="site" granted="true"/><ticket_state id="ha-web-token.a" role="viewer"/></tickets>'


def cib(options="", resources=WEB, status=TICKETS, epoch=7):
    nodes = "".join(f'<node id="{name}" uname="{name}"/>' for name in NAMES)
    return (
        f'<cib admin_epoch="0" epoch="{epoch}" num_updates="0" have-quorum="1"><configuration>'
        f"<crm_config>{options}</crm_config><nodes>{nodes}</nodes><resources>{resources}</resources><constraints/>"
        f"</configuration><status>{status}</status></cib>"
    )


class FakeShell:
    """Calls each node's server. After `breaks_at` requests and replies, nothing gets through."""

    own = "n1"

    def __init__(self, servers):
        self.servers = servers
        self.breaks_at: int | None = None
        self.unreachable: set[str] = set()
        self._lock = threading.Lock()

    def reach(self, node):
        with self._lock:
            self._transmit(node)

    def ask(self, node, server, data, timeout_s):
        with self._lock:
            self._transmit(node)
            reply = self.servers[node].answer(data)
            self._transmit(node)
            return reply.encode()

    def _transmit(self, node):
        if self.breaks_at == 0 or node in self.unreachable:
            raise ClientError(Exit.UNAVAILABLE, f"no route to {node}")
        if self.breaks_at is not None:
            self.breaks_at -= 1

    def interrupts(self, command, at):
        """Run the command for `at` requests and replies. Return False if it has ended before."""
        self.breaks_at = at
        try:
            command()
        except ClientError as error:
            assert "no route to" in str(error)
            return True
        finally:
            self.breaks_at = None
        return False


class FakeServices(Services):
    runs = False

    def is_running(self):
        return self.runs

    def has_quorum(self):
        return self.runs

    def start(self, layer, timeout_s):
        self.runs = True

    def stop(self, timeout_s, *, everywhere):
        self.runs = False


class FakeNode(Node):
    def await_online(self, names, timeout_s):
        assert self._services.is_running()


class Machines:
    def __init__(self, folder: Path):
        self.roots = {name: Root(str(folder / name)) for name in NAMES}
        for root in self.roots.values():
            root.config_dir.mkdir(parents=True)
        self.services = {name: FakeServices(root) for name, root in self.roots.items()}
        self.shell = FakeShell({name: FakeNode(root, self.services[name]) for name, root in self.roots.items()})
        self.saved = folder / "saved"

    def write(self, node, path, text, mode=0o644):
        file = self.roots[node].path(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)
        return file

    def with_cluster(self, xml=None):
        """Give the machines the files of a stopped cluster."""
        self.ports = dict(zip(NAMES, free_udp_ports(3), strict=True))
        peers = "".join(f"ucast lo 127.0.0.1:{port}\n" for port in self.ports.values())
        for name, root in self.roots.items():
            self.write(name, "/etc/ha.d/ha.cf", f"node n1 n2 n3\nbindaddr 127.0.0.1:{self.ports[name]}\n{peers}")
            self.write(name, "/etc/ha.d/nodeinfo", f"{name}\n")
            self.write(name, "/etc/ha.d/authkeys", "auth 1\n1 sha1 first\n", 0o600)
            secrets.write(root, "web", "password", "s3cret")
            stored_state.store_cib(root, xml or cib())
        return self

    def let_probe_return(self, node, code):
        self.write(node, "/usr/lib/ocf/resource.d/test/told", f"#!/bin/sh\nexit {code}\n", 0o755)

    def files(self, places=("/etc", "/var/lib/heartbeat")):
        return {
            (name, str(path).removeprefix(root.prefix)): (path.read_bytes(), path.stat().st_mode)
            for name, root in self.roots.items() for place in places for path in root.path(place).rglob("*")
            if path.is_file()
        }  # fmt: skip

    def settings(self):
        return self.files(("/etc", "/var/lib/heartbeat/lrm"))

    def running(self):
        return [name for name, each in self.services.items() if each.runs]

    def restore(self, backup):
        work = restoring.Restore(backup, self.shell, 1)
        work.run(work.check(), print)

    def destroy(self, everywhere=True):
        work = destroying.Destroy(self.shell, self.saved, 1, everywhere=everywhere)
        work.run(print)
        return work
