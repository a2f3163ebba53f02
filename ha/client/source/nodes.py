# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks up nodes in a CIB, and determines the node that a tool acts on by default."""

from __future__ import annotations

import os
from collections.abc import Iterator

from msgspec import Struct

from ha.cib.language.node_names import find_node_name
from ha.cib.language.parse import parse_own
from ha.cib.model.document import attributes_of
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource


class KnownNode(Struct, frozen=True):
    """A node that the CIB mentions."""

    kind: str
    """cluster, ping, remote or guest."""
    name: str
    """The name as the CIB spells it."""
    id: str


def query_elements(
    cib: CibSource, *, scope: str = "", xpath: str = "", no_children: bool = False
) -> list[tuple[str, dict[str, str]]]:
    """Return (tag, attributes) of each element that a query finds, in document order. Raises SourceError."""
    try:
        found = parse_own(cib.query(scope=scope, xpath=xpath, no_children=no_children))
    except SourceError as error:
        if error.code != Exit.NO_SUCH_OBJECT:
            raise
        return []
    return [(str(each.tag), attributes_of(each)) for each in found.iter("*") if each.tag != "xpath-query"]


def node_entries(cib: CibSource) -> Iterator[KnownNode]:
    """Yield the entries of the nodes section."""
    for node in (attributes for tag, attributes in query_elements(cib, scope="nodes") if tag == "node"):
        kind = node.get("type", "member")
        yield KnownNode("cluster" if kind in ("member", "normal") else kind, node.get("uname", ""), node.get("id", ""))


def guest_nodes(cib: CibSource) -> Iterator[KnownNode]:
    """Yield the nodes that a resource's meta attribute remote-node defines."""
    xpath = "/cib/configuration/resources//meta_attributes/nvpair[@name='remote-node']"
    for _, pair in query_elements(cib, xpath=xpath):
        yield KnownNode("guest", pair.get("value", ""), pair.get("value", ""))


def remote_nodes(cib: CibSource) -> Iterator[KnownNode]:
    """Yield the nodes that an ocf:pacemaker:remote resource defines."""
    xpath = "/cib/configuration/resources//primitive[@type='remote' and @provider='pacemaker']"
    for _, resource in query_elements(cib, xpath=xpath, no_children=True):
        yield KnownNode("remote", resource.get("id", ""), resource.get("id", ""))


def _nodes_in_status(cib: CibSource) -> Iterator[KnownNode]:
    for _, state in query_elements(cib, xpath="/cib/status/node_state", no_children=True):
        kind = "remote" if state.get("remote_node") == "true" else "cluster"
        yield KnownNode(kind, state.get("uname", ""), state.get("id", ""))


def find_node(cib: CibSource, name: str, *, in_status: bool = False) -> KnownNode:
    """Return the node of this name, in any letter case. Raises SourceError (105) for an unknown one.

    A cluster node that has only a status entry counts if `in_status` is set.
    """
    for source in (node_entries, remote_nodes, guest_nodes, _nodes_in_status):
        known = {
            node.name: node
            for node in source(cib)
            if in_status or source is not _nodes_in_status or node.kind != "cluster"
        }
        if (spelling := find_node_name(name, known)) is not None:
            return known[spelling]
    raise SourceError(Exit.NO_SUCH_OBJECT, f"node {name!r} is not configured", "see crm_node --list")


def target_node(given: str | None) -> str | None:
    """Return the node that --node means, or None for the local one.

    In an agent, no name, `auto` and `localhost` mean the node that the operation runs for.
    """
    if given and given.lower() not in ("auto", "localhost"):
        return given
    if os.environ.get("OCF_RESKEY_CRM_meta_container_attribute_target", "").lower() == "host" and (
        host := os.environ.get("OCF_RESKEY_CRM_meta_physical_host")
    ):
        return host
    return os.environ.get("OCF_RESKEY_CRM_meta_on_node") or given or None
