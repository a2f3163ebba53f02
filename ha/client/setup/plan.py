# SPDX-License-Identifier: GPL-2.0-or-later
"""What the operator said of the nodes, and the ha.cf and first CIB that it amounts to."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Sequence

from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.cib.language.refusal import Refusal
from ha.cib.language.xml_text import quoteattr
from ha.cib.model.document import Document
from ha.cib.model.judge import apply_write
from ha.cib.model.schema import Schema
from ha.cib.msg import Write
from ha.heartbeat.model.ha_cf import MAX_NODES, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse

MAX_NETWORKS = 8
CLUSTER_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
NODE_NAME = re.compile(r"[a-z0-9][a-z0-9_.-]{0,99}")


class PlanError(ValueError):
    """What was said of the cluster cannot be; the text says what, and what to say instead."""


class Address(Struct, frozen=True):
    """`port` 0: the cluster's."""

    host: str
    port: int = 0

    @property
    def is_ipv6(self) -> bool:
        return ":" in self.host

    def __str__(self) -> str:
        host = f"[{self.host}]" if self.is_ipv6 and self.port else self.host
        return f"{host}:{self.port}" if self.port else host


class Node(Struct, frozen=True):
    """One address on each of the cluster's networks, in the same order for all nodes."""

    name: str
    addresses: tuple[Address, ...]


def read_address(text: str) -> Address:
    """ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT. Raises PlanError."""
    bare, port = text, ""
    if text.startswith("["):
        bare, _, port = text[1:].partition("]:")
    elif text.count(":") == 1:
        bare, _, port = text.partition(":")
    try:
        host = str(ipaddress.ip_address(bare))
    except ValueError:
        raise PlanError(f"invalid IP address {text!r}: expected 10.0.0.1, or 10.0.0.1:694 with a port") from None
    if port and not (port.isascii() and port.isdigit() and 0 < int(port[:6]) < 65536):
        raise PlanError(f"invalid port {port!r} in {text!r}")
    return Address(host, int(port or 0))


def read_node(text: str) -> Node:
    """NAME=ADDRESS[,ADDRESS...]. Raises PlanError."""
    name, equals, addresses = text.partition("=")
    if not equals or not addresses:
        raise PlanError(f"{text!r}: say NAME=ADDRESS, such as alpha=192.0.2.11")
    if not NODE_NAME.fullmatch(node_key(name)):
        raise PlanError(f"invalid node name {name!r}: expected letters, digits, '-', '_' and '.', as in `uname -n`")
    return Node(node_key(name), tuple(read_address(word) for word in addresses.split(",")))


def check_nodes(nodes: Sequence[Node]) -> None:
    """Raises PlanError when they do not make a cluster."""
    if not 1 <= len(nodes) <= MAX_NODES:
        raise PlanError(f"{len(nodes)} nodes: a cluster has 1 to {MAX_NODES}; name each with --node NAME=ADDRESS")
    names = [node.name for node in nodes]
    addresses = [str(address) for node in nodes for address in node.addresses]
    for what, given in (("node", names), ("address", addresses)):
        if twice := [each for each in dict.fromkeys(given) if given.count(each) > 1]:
            raise PlanError(f"{what} {twice[0]} is given twice")
    counts = {len(node.addresses) for node in nodes}
    if len(counts) > 1 or max(counts) > MAX_NETWORKS:
        raise PlanError(f"each node needs one address on each of the same networks (at most {MAX_NETWORKS}), in order")
    for network in zip(*(node.addresses for node in nodes), strict=True):
        if len({address.is_ipv6 for address in network}) > 1:
            raise PlanError(f"{', '.join(map(str, network))}: one network has IPv4 or IPv6 addresses, not both")


def render_ha_cf(
    nodes: Sequence[Node], own: Node, interface_of: Callable[[Address], str], name: str, profile: str,
    directives: Sequence[str],
) -> str:  # fmt: skip
    """Return the node's ha.cf. Raises PlanError if the directives make it invalid."""
    lines = [f"# Cluster {name}. Written by `ha cluster init`; every directive is in the documentation of ha.cf.",
             f"cluster {name}", f"profile {profile}", *directives]  # fmt: skip
    for place, address in enumerate(own.addresses):
        kind, interface = "ucast6" if address.is_ipv6 else "ucast", interface_of(address)
        if any(node.addresses[place].port for node in nodes) or ipaddress.ip_address(address.host).is_loopback:
            lines.append(f"bindaddr {address}")
        lines += [f"{kind} {interface} {node.addresses[place]}" for node in nodes]
    lines.append(f"node {' '.join(node.name for node in nodes)}")
    text = "\n".join(lines) + "\n"
    try:
        parse(text, "ha.cf")
    except HaCfError as error:
        raise PlanError("\n".join(error.problems)) from error
    return text


SETTLED = (
    '<rsc_defaults><meta_attributes id="rsc-options"><nvpair id="rsc-options-resource-stickiness" '
    'name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>'
)
"""A node that comes back takes no running service from another one."""
OVERRIDDEN = (
    "/cib/*/rsc_defaults[meta_attributes[@id!='rsc-options'][not(rule)]/nvpair[@name='resource-stickiness']]"
    "/meta_attributes[@id='rsc-options'][count(*)=1][nvpair[@id='rsc-options-resource-stickiness'][@value='1']]"
)
"""Selects the set of SETTLED if the operator's own defaults have a stickiness."""


def first_cib(name: str, configuration: str, schema: Schema, nodes: Sequence[Node] = ()) -> bytes:
    """The CIB that the cluster begins with: its name, services that stay where they are when a node comes back, and, if
    given, a <cib> or <configuration> of the operator's. Of a copy neither the status nor other nodes than `nodes` are
    kept: those would have to be fenced before anything is started that they once ran.

    Raises PlanError with the reason, element and line for one that the cib would refuse.
    """
    document = Document.empty()
    named = (
        '<crm_config><cluster_property_set id="cib-bootstrap-options"><nvpair id="cib-bootstrap-options-cluster-name" '
        f'name="cluster-name" value={quoteattr(name)}/></cluster_property_set></crm_config>'
    )
    try:
        for xml in (f"<configuration>{named}{SETTLED}</configuration>", configuration):
            if xml:
                apply_write(document, Write(request_id="init", operation="modify", xml=xml, allow_create=True), schema)
        names = {node.name for node in nodes}
        listed = document.root.iterfind("configuration/nodes/node")
        spellings = [name for node in listed if node_key(name := node.get("uname", "")) in names]
        ours = " or ".join(f"@uname='{name}'" for name in spellings) or "false()"
        for former in ("/cib/status/*", f"/cib/configuration/nodes/node[not({ours})]", OVERRIDDEN):
            if document.root.xpath(former):
                apply_write(document, Write(request_id="init", operation="delete-all", xpath=former), schema)
    except Refusal as refusal:
        raise PlanError(f"the first CIB is refused: {refusal}") from refusal
    return document.snapshot().to_bytes()
