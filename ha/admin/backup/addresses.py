# SPDX-License-Identifier: GPL-2.0-or-later
"""Where a node receives the cluster's packets, and whether a node of the original cluster is still there.

Problem. The nodes' names may lead to new machines while the original cluster runs on others. Its keys may have changed
since the backup, and neither cluster layer replies to a stranger.

Rule. A node of the original answers if its machine is up and does not refuse a datagram to the cluster's port, if it
sends to the cluster's multicast group, or if a second machine has the address of the new one. A machine behind a
firewall that drops everything cannot be told from one that is off.
"""

from __future__ import annotations

import contextlib
import re
import socket
import struct
import time
from collections.abc import Iterator
from ipaddress import ip_address
from pathlib import Path

from ha.admin.node_copy.model import Endpoint
from ha.admin.setup.own import interface_of, interface_towards
from ha.admin.setup.plan import Address
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.convert.corosync import DEFAULT_PORT as COROSYNC_PORT
from ha.corosync.io import conf as corosync_conf
from ha.heartbeat.io.udp import Mcast, Mcast6, is_own_address
from ha.heartbeat.model.ha_cf import HaCf
from ha.heartbeat.model.medium import UNICAST, Medium, peer_name
from ha.lib.network_interfaces import IFF_UP, interface_entries
from ha.root import Root

TRIES = 3
REPLY_TIMEOUT_S = 0.5
LISTEN_S = 5
SSH_PORT = 22
_ARP, _IPV4, _ETHERNET = 0x0806, 0x0800, 1
_ARP_PACKET = struct.Struct("!HHBBH6s4s6s4s")
_RING_ADDRESS = re.compile(r"nodelist\.node\.\d+\.ring(\d)_addr")


def own_endpoints(root: Root, ha_cf: HaCf) -> tuple[Endpoint, ...]:
    """Return this node's addresses on the cluster's networks. Raises ConfigError."""
    found = _on_corosync(root) if ha_cf.cluster_layer == "corosync" else _on_heartbeat(ha_cf)
    return tuple(dict.fromkeys(found))


def _on_corosync(root: Root) -> Iterator[Endpoint]:
    conf = corosync_conf.read(root)
    for key, word in conf.values.items():
        if ring := _RING_ADDRESS.fullmatch(key):
            port = int(conf.values.get(f"totem.interface.{ring[1]}.mcastport", COROSYNC_PORT + int(ring[1])))
            own = filter(is_own_address, map(str, conf.host.resolve(word)))
            yield from (Endpoint(address, port, address == word) for address in own)


def _on_heartbeat(ha_cf: HaCf) -> Iterator[Endpoint]:
    written = {word for medium in ha_cf.media for word in (medium.address, medium.bind_address)}
    for medium in {each.name: each for each in ha_cf.media if each.kind != "serial"}.values():
        found = [medium.bind_address] if medium.bind_address else _addresses_of(medium)
        port = medium.bind_port if medium.kind.startswith(UNICAST) else medium.port
        group = medium.address if medium.kind.startswith("mcast") else ""
        for address in [each for each in found if each in written] or found[:1]:  # later ones may be resources
            yield Endpoint(address, port, address in written, group)


def _addresses_of(medium: Medium) -> list[str]:
    """Return the addresses of the medium's interface by which another machine can reach it, the best first."""
    version = 6 if medium.kind.endswith("6") else 4
    own = [each.address for each in interface_entries() if each.name == medium.interface and each.address]
    if version == 6:
        own.reverse()  # The kernel lists the newest IPv6 address first, and that may be a resource.
    usable = [each for each in own if each.version == version and not each.is_loopback]
    ordinary = [str(each) for each in usable if not each.is_link_local]
    return ordinary + [str(each) for each in usable if each.is_link_local and version == 4]


def sign_of_original(endpoint: Endpoint) -> str:
    """Return how a node shows at this endpoint, or "" if none does. Raises ClientError, OSError and PlanError."""
    address, is_own = endpoint.address, is_own_address(endpoint.address)
    if is_own and (hardware := _other_holder(address)):
        return f"another machine ({hardware}) also has the address {address}"
    if not is_own and not any(_is_up(address, port) for port in (endpoint.port, SSH_PORT)):
        return ""
    if endpoint.group:
        return f"{address} sends to the group {endpoint.group}" if not is_own and _sends_to_group(endpoint) else ""
    return "" if _is_closed(endpoint) else f"the cluster's port {peer_name(address, endpoint.port)} is open or filtered"


def _is_up(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), TRIES * REPLY_TIMEOUT_S).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True


def _is_closed(endpoint: Endpoint) -> bool:
    with socket.socket(socket.AF_INET6 if ":" in endpoint.address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.settimeout(REPLY_TIMEOUT_S)
        probe.connect((endpoint.address, endpoint.port))
        for _ in range(TRIES):
            try:
                probe.send(b"\0")
                probe.recv(1)
            except OSError as error:
                if isinstance(error, ConnectionRefusedError):
                    return True
    return False


def _sends_to_group(endpoint: Endpoint) -> bool:
    medium = Medium("mcast", interface_towards(endpoint.address), endpoint.group, endpoint.port)
    with (Mcast6 if ":" in endpoint.group else Mcast)([medium]).socket as member:
        return any(sender == endpoint.address for _, sender in _received(member, LISTEN_S))


def _other_holder(address: str) -> str:
    """Return the hardware address of another machine that has this machine's address, or "".

    An ARP probe (RFC 5227) changes no neighbour's cache. For IPv6, the kernel has refused a duplicate address.
    """
    wanted = ip_address(address)
    if wanted.version == 6 or wanted.is_loopback:
        return ""
    interface = interface_of(Address(address))
    if any(each.name == interface and not each.flags & IFF_UP for each in interface_entries()):
        text = f"cannot test whether another machine has {address}, because the interface {interface} is down. "
        raise ClientError(Exit.IO_ERROR, text, f"Run: ip link set {interface} up")
    own = {path.read_text().strip() for path in Path("/sys/class/net").glob("*/address")}
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
        link.bind((interface, _ARP))
        *_, kind, hardware = link.getsockname()
        for _ in range(TRIES if kind == _ETHERNET else 0):
            probe = _ARP_PACKET.pack(_ETHERNET, _IPV4, 6, 4, 1, hardware, bytes(4), bytes(6), wanted.packed)
            link.sendto(probe, (interface, _ARP, 0, 0, b"\xff" * 6))
            for packet, _sender in _received(link, REPLY_TIMEOUT_S):
                holder, announced = _ARP_PACKET.unpack_from(packet.ljust(_ARP_PACKET.size))[5:7]
                if announced == wanted.packed and holder.hex(":") not in own:
                    return str(holder.hex(":"))
    return ""


def _received(source: socket.socket, duration_s: float) -> Iterator[tuple[bytes, str]]:
    deadline = time.monotonic() + duration_s
    with contextlib.suppress(TimeoutError):
        while (left_s := deadline - time.monotonic()) > 0:
            source.settimeout(left_s)
            packet, sender = source.recvfrom(_ARP_PACKET.size)
            yield packet, sender[0]
