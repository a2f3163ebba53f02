# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads what the commands need of this node's settings. Functions raise ConfigError, HaCfError and OSError."""

from __future__ import annotations

import contextlib
import hashlib
from ipaddress import ip_address
from pathlib import Path

from ha import node_config
from ha.admin.nodes import corosync_conf, ha_cf
from ha.admin.nodes.requests import Identity, Network, Settings
from ha.admin.setup.own import LOOPBACK, address_towards
from ha.admin.setup.plan import Address, PlanError
from ha.corosync.io import conf
from ha.corosync.model import links
from ha.corosync.model.conf import CorosyncConfError
from ha.corosync.model.keys import node_prefixes
from ha.heartbeat.io import host_names
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.saved_text import decoded_with_raw_bytes
from ha.root import Root


def settings_of(root: Root, changing: str) -> Settings:
    """Return the node's settings. `changing` is the node that the command adds, replaces or removes."""
    loaded = node_config.load(root)
    identity = Identity(loaded.cluster, node_config.node_name(root))
    if loaded.cluster_layer == "heartbeat":
        return Settings(identity, "heartbeat", HaCfFile(root).networks(), _digest_of(root.authkeys))
    file, ids = conf.read(root), dict(loaded.node_ids)
    if file.mistakes:
        raise CorosyncConfError(file.mistakes)
    others = root.corosync_conf.read_bytes()
    if changing in ids and len(ids) > 1:
        others = corosync_conf.with_node(others, file.host, changing, ids[changing], None)
    keyfile = file.values.get("totem.keyfile")
    return Settings(
        identity, "corosync", _links(file, ids.get(identity.node, 0)),
        _digest_of(Path("/", keyfile) if keyfile else root.corosync_authkey), ids,
        _shared_part(conf.Conf(others, "corosync.conf", file.host)),
    )  # fmt: skip


class HaCfFile:
    """This node's ha.cf, with the addresses for which its host names stand here."""

    def __init__(self, root: Root) -> None:
        self.text = decoded_with_raw_bytes(root.ha_cf.read_bytes(), str(root.ha_cf))
        self._parsed = parse(self.text, str(root.ha_cf))
        self._names = host_names.resolve(root, self._parsed)

    def meaning(self, line: ha_cf.Line) -> Address:
        """Return a line's address, without the port if that is the default."""
        host = self._host(line)
        if line.interface != LOOPBACK and ip_address(host).is_loopback:  # /etc/hosts may say so of the own name
            network = next(each for each in ha_cf.networks_in(self.text) if line in each)
            host = self._source(network) or host
        return self._address(host, line.address.port)

    def networks(self) -> tuple[Network, ...]:
        networks, port = ha_cf.networks_in(self.text), self._parsed.udpport
        return tuple(Network(tuple(map(self.meaning, each)), self._own(each), port) for each in networks)

    def _host(self, line: ha_cf.Line) -> str:
        return self._names.get((line.address.host, 6 if line.kind == "ucast6" else 4), line.address.host)

    def _address(self, host: str, port: int) -> Address:
        return Address(host, 0 if port == self._parsed.udpport else port)

    def _own(self, network: list[ha_cf.Line]) -> Address | None:
        name = f"{network[0].kind} {network[0].interface}"
        medium = next(each for each in self._parsed.media if each.name == name)
        if medium.bind_address:
            return self._address(medium.bind_address, medium.bind_port)
        listed = next((each for each in map(self.meaning, network) if is_own_address(each.host)), None)
        return listed or (Address(source) if (source := self._source(network)) else None)

    def _source(self, network: list[ha_cf.Line]) -> str:
        """Return the address from which this machine sends to the network's other nodes, or ""."""
        for host in (each for each in map(self._host, network) if not ip_address(each).is_loopback):
            with contextlib.suppress(PlanError):  # there is no route
                return address_towards(host)
        return ""


def _links(file: conf.Conf, own_id: int) -> tuple[Network, ...]:
    prefixes = dict(zip((each.node_id for each in file.settings().nodes), node_prefixes(file.values), strict=True))
    networks = []
    for link in corosync_conf.links_of(file):
        words = {node_id: file.values.get(f"{prefix}ring{link}_addr") for node_id, prefix in prefixes.items()}
        found = {key: [Address(str(x)) for x in file.host.resolve(word)] for key, word in words.items() if word}
        own = next((each for each in found.get(own_id, ()) if is_own_address(each.host)), None)
        port = links.port_of(file.values, link) if links.is_knet_over_udp(file.values, link) else 0
        networks.append(Network(tuple(each for addresses in found.values() for each in addresses), own, port))
    return tuple(networks)


def _shared_part(file: conf.Conf) -> str:
    """Return a digest of corosync's cluster-wide settings, without those that follow the number of nodes."""
    following = ("quorum.two_node", "quorum.expected_votes", "quorum.device.votes")
    shared = (item for item in file.values.items() if item[0].startswith(("totem.", "nodelist.", "quorum.")))
    return hashlib.sha256(repr(sorted(item for item in shared if item[0] not in following)).encode()).hexdigest()


def _digest_of(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.exists() else ""
