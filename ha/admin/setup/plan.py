# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the nodes given to `ha cluster init`, and renders the new cluster's ha.cf and first CIB."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Collection, Sequence

from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.cib.language.options import ClusterOptions
from ha.cib.language.refusal import Refusal
from ha.cib.language.xml_text import quoteattr
from ha.cib.model.document import Document
from ha.cib.model.schema import Schema
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.model.ha_cf import MAX_NODES, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse

MAX_NETWORKS = 8
CLUSTER_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
NODE_NAME = re.compile(r"[a-z0-9][a-z0-9_.-]{0,99}")


class PlanError(ClientError):
    """The description of the new cluster is invalid."""

    def __init__(self, text: str, remedy: str = "") -> None:
        super().__init__(Exit.USAGE, text, remedy)


class Address(Struct, frozen=True):
    """An IP address with a UDP port. Port 0 means the cluster's default port."""

    host: str
    port: int = 0

    @property
    def is_ipv6(self) -> bool:
        return ":" in self.host

    def with_port(self, default: int) -> Address:
        """Return the address with its own port, or else with this one."""
        return Address(self.host, self.port or default)

    def __str__(self) -> str:
        host = f"[{self.host}]" if self.is_ipv6 and self.port else self.host
        return f"{host}:{self.port}" if self.port else host


class Node(Struct, frozen=True):
    """A node with one address on each of the cluster's networks. All nodes list the networks in the same order."""

    name: str
    addresses: tuple[Address, ...]


def read_address(text: str) -> Address:
    """Parse ADDRESS, ADDRESS:PORT, [ADDRESS] or [ADDRESS]:PORT. Raises PlanError."""
    bare, port = text, ""
    if text.startswith("["):
        bare, has_port, port = text[1:].partition("]:")
        bare = bare if has_port else bare.removesuffix("]")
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
    """Parse NAME=ADDRESS[,ADDRESS...]. Raises PlanError."""
    name, equals, addresses = text.partition("=")
    if not equals or not addresses:
        raise PlanError(f"{text!r}: ", "say NAME=ADDRESS, such as alpha=192.0.2.11")
    if not NODE_NAME.fullmatch(node_key(name)):
        raise PlanError(f"invalid node name {name!r}: expected letters, digits, '-', '_' and '.', as in `uname -n`")
    return Node(node_key(name), tuple(read_address(word) for word in addresses.split(",")))


def name_among(nodes: Collection[str], host_name: str) -> str:
    """Return this machine's node name: its host name, without the domain if only that form is among the nodes."""
    name = node_key(host_name)
    short = name.partition(".")[0]
    return short if name not in nodes and short in nodes else name


def check_nodes(nodes: Sequence[Node]) -> None:
    """Raise PlanError if the number of nodes is invalid, a name or address repeats, or the networks do not match."""
    if not 1 <= len(nodes) <= MAX_NODES:
        raise PlanError(f"{len(nodes)} nodes: a cluster has 1 to {MAX_NODES}", "name each with --node NAME=ADDRESS")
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
    return checked_ha_cf(lines)


def checked_ha_cf(lines: Sequence[str]) -> str:
    """Return the text of an ha.cf with these lines. Raises PlanError if it is invalid."""
    text = "\n".join(lines) + "\n"
    try:
        parse(text, "ha.cf")
    except HaCfError as error:
        raise PlanError(str(error)) from error
    return text


DEFAULT_STICKINESS = (
    '<rsc_defaults><meta_attributes id="rsc-options"><nvpair id="rsc-options-resource-stickiness" '
    'name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>'
)
"""A default stickiness of 1, so that running resources do not fail back to a node that returns."""
OVERRIDDEN_STICKINESS = (
    "/cib/*/rsc_defaults[meta_attributes[@id!='rsc-options'][not(rule)]/nvpair[@name='resource-stickiness']]"
    "/meta_attributes[@id='rsc-options'][count(*)=1][nvpair[@id='rsc-options-resource-stickiness'][@value='1']]"
)
"""An XPath that selects the set DEFAULT_STICKINESS if the operator's configuration has its own default."""
_DRILL = ClusterOptions.resource_drill_interval_ms.name
DEFAULT_DRILL = f'<nvpair id="cib-bootstrap-options-{_DRILL}" name="{_DRILL}" value="1h"/>'
OVERRIDDEN_DRILL = (
    f"/cib/*/crm_config[count(*/nvpair[@name='{_DRILL}']) > 1]"
    f"/*/nvpair[@id='cib-bootstrap-options-{_DRILL}'][@value='1h']"
)
"""An XPath that selects DEFAULT_DRILL if the operator's configuration sets that option under another id."""


def first_cib(name: str, configuration: str, schema: Schema, nodes: Sequence[Node] = ()) -> bytes:
    """Return a new cluster's CIB: its name, a default stickiness and an hourly drill, merged with `configuration`.

    That is a <cib>, a <configuration> or empty. Its status and any node that is not in `nodes` are dropped,
    or else the cluster would have to fence those nodes before it could start resources. Raises PlanError, with the
    element and line, if the result is invalid.
    """
    document = Document.empty()
    named = (
        '<crm_config><cluster_property_set id="cib-bootstrap-options"><nvpair id="cib-bootstrap-options-cluster-name" '
        f'name="cluster-name" value={quoteattr(name)}/>{DEFAULT_DRILL}</cluster_property_set></crm_config>'
    )
    try:
        for xml in (f"<configuration>{named}{DEFAULT_STICKINESS}</configuration>", configuration):
            if xml:
                apply_write(document, Write(request_id="init", operation="modify", xml=xml, allow_create=True), schema)
        names = {node.name for node in nodes}
        listed = document.root.iterfind("configuration/nodes/node")
        spellings = [name for node in listed if node_key(name := node.get("uname", "")) in names]
        ours = " or ".join(f"@uname='{name}'" for name in spellings) or "false()"
        strangers = f"/cib/configuration/nodes/node[not({ours})]"
        for former in ("/cib/status/*", strangers, OVERRIDDEN_STICKINESS, OVERRIDDEN_DRILL):
            if document.root.xpath(former):
                apply_write(document, Write(request_id="init", operation="delete-all", xpath=former), schema)
    except Refusal as refusal:
        raise PlanError(f"the first CIB is refused: {refusal}") from refusal
    return document.snapshot().to_bytes()
