# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports the node as healthy to sbd's Pacemaker watcher, but only during a lease from stonithd.

Problem. While the watcher finds the node healthy, sbd feeds the watchdog even without its disks. A diskless sbd that
has once found it healthy resets the node whenever the CIB is missing for a few seconds, as during a reload.

Rule. sbd has connections only during a lease (`ha.stonith.core.sbd_lease`), which a diskless one never gets. At other
times it is refused at the handshake, as if nothing listened.

* sbd gets a small CIB of its own and no notifications, so neither the real CIB nor other clients can affect it.
* That CIB has the name that sbd looks for: its option -n, or else the host name at its start. The lease carries it.
* Every answer expires by itself, in case this worker hangs. The watcher checks the time of a ping. It evaluates its
  last CIB again when it is disconnected, however late, so a rule there makes the node unclean after the lease's grace.
* Where /proc hides sbd's name, it is recognized by the name in its first request.

Source: sbd 1.5.2 (src/sbd-pacemaker.c and sbd-inquisitor.c).
"""

from __future__ import annotations

from datetime import UTC, datetime

from lxml import etree

from ha.gateway.core.pacemakerd import reply_to_ping
from ha.gateway.model.connections import Caller
from ha.lib.escaping import printable
from ha.lib.machine import Outbox
from ha.proxy.core import cib_server
from ha.proxy.core.calls import Call, Element
from ha.proxy.core.tasks import STONITHD
from ha.stonith.msg import SbdLease, WantSbdLease

TIMER = "sbd"
_NAME_ATTRIBUTES = ("cib_clientname", "crm_sys_from", "st_clientname")


def is_sbd_process(caller: Caller) -> bool:
    return caller.uid == 0 and caller.program == "sbd"


def names_sbd(call: Call) -> bool:
    """Return True if a request comes from sbd's watcher. In a ping, its name follows its pid."""
    return any("sbd:pcmk" in call.request.get(attribute, "") for attribute in _NAME_ATTRIBUTES)


def healthy_cib(node: str, until_unix_s: int) -> Element:
    """Return a CIB in which the node is online and has quorum. After `until_unix_s`, it is to be fenced."""
    cib = etree.Element("cib", {"validate-with": "none", "have-quorum": "1", "dc-uuid": "1"})
    cib.attrib.update({"admin_epoch": "0", "epoch": "1", "num_updates": "0"})
    configuration = etree.SubElement(cib, "configuration")
    _, nodes, _, _ = (
        etree.SubElement(configuration, tag) for tag in ("crm_config", "nodes", "resources", "constraints")
    )
    expired = etree.SubElement(etree.SubElement(nodes, "node", id="1", uname=node), "instance_attributes", id="expired")
    rule = etree.SubElement(expired, "rule", id="expired-rule", score="INFINITY")
    end = datetime.fromtimestamp(until_unix_s, UTC).strftime("%Y-%m-%d %H:%M:%S +00:00")
    etree.SubElement(rule, "date_expression", id="expired-date", operation="gt", start=end)
    etree.SubElement(expired, "nvpair", id="expired-terminate", name="terminate", value="true")
    state = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
    etree.SubElement(etree.SubElement(cib, "status"), "node_state", state, id="1", uname=node)
    return cib


class Sbd:
    """Decides on the connections of sbd, and answers its requests."""

    def __init__(self, outbox: Outbox, node: str) -> None:
        self._outbox, self._node = outbox, node
        self._lease = SbdLease(until=0)
        self._has_called = False
        self._is_linked = False

    @property
    def has_lease(self) -> bool:
        return self._outbox.now < self._lease.until

    def on_stonithd(self, *, is_linked: bool) -> None:
        """Ask a stonithd that has connected for leases. The present lease outlasts the loss of stonithd."""
        self._is_linked = is_linked
        self._ask()

    def on_lease(self, lease: SbdLease) -> None:
        """Replace the lease. The caller disconnects sbd if there is no lease when TIMER fires."""
        self._lease = lease
        self._outbox.arm_at(TIMER, max(lease.until, self._outbox.now))

    def admits(self) -> bool:
        """Return True if a connection or a request of sbd is accepted now."""
        if not self._has_called:
            self._has_called = True
            self._outbox.log("info", "sbd's Pacemaker watcher is connecting; it is refused while it has no lease")
            self._ask()
        return self.has_lease

    def _ask(self) -> None:
        if self._has_called and self._is_linked:
            self._outbox.send(STONITHD, WantSbdLease())

    def serve(self, call: Call, wall_offset_ms: int) -> bool:
        """Answer a request of sbd at once. Return False to disconnect it instead."""
        if not self.admits():
            return False
        match call.session.server, call.request.get("cib_op") or call.request.get("crm_task"):
            case "pacemakerd", "ping":
                reply_to_ping(call, "running", (self._outbox.now + wall_offset_ms) // 1000)
            case _, "register":
                cib_server.register(call)
            case _, "cib_notify":
                call.acknowledge()
            case _, "noop":
                cib_server.reply_to(call, 0)
            case _, "cib_query":
                until_unix_s = (self._lease.until + self._lease.grace_ms + wall_offset_ms) // 1000 - 1
                cib_server.reply_to(call, 0, healthy_cib(printable(self._lease.name) or self._node, until_unix_s))
            case _:
                return False
        return True
