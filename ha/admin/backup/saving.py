# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the nodes' parts of a backup."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime

from lxml import etree
from msgspec.structs import replace

from ha import __version__
from ha.admin.backup.archive import Backup, Shared
from ha.admin.backup.requests import Content, Describe, Description, peers_of
from ha.admin.backup.stored_state import lasting_part
from ha.admin.kit.peers import on_all, require_reachable
from ha.admin.kit.shell import Shell
from ha.cib.language.parse import parse_own
from ha.cib.model.version import numbers_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit


def collect(shell: Shell) -> Backup:
    """Return a backup of all nodes, running or not."""
    own = peers_of(shell).ask(shell.own, Describe(), Description)
    _valid_content(own)
    return assembled({name: _valid_content(each) for name, each in describe_all(shell, own).items()})


def _valid_content(node: Description) -> Content:
    if node.content is None:
        raise ClientError(Exit.NOT_CONFIGURED, f"there is no cluster on {node.name}: ", "see ha cluster --help")
    if node.content.mistake:
        raise ClientError(Exit.CONFIGURATION, f"on {node.name}: {node.content.mistake}")
    return node.content


def describe_all(shell: Shell, own: Description) -> dict[str, Description]:
    """Return the descriptions of all nodes, including those that were added while this one was stopped."""
    found, wanted = {own.name: own}, set(nodes_of(own))
    while missing := sorted(wanted - found.keys()):
        require_reachable(shell, missing)
        found |= on_all(lambda name: describe(shell, name, own), missing)
        if known := contents_of(found):
            wanted.update(newest(known.values()).nodes)
    return dict(sorted(found.items()))


def describe(shell: Shell, name: str, own: Description) -> Description:
    """Return the description of a node, unless its name leads to a node of another name or cluster."""
    other = peers_of(shell).ask(name, Describe(), Description)
    names = {cluster_of(own), cluster_of(other)} - {""}
    if nodes_of(other) and (other.name != name or len(names) > 1):
        text = f"the name {name} leads to node {other.name} of cluster {cluster_of(other)}; nothing was changed"
        raise ClientError(Exit.CONFIGURATION, text)
    return replace(other, name=name)


def nodes_of(node: Description) -> tuple[str, ...]:
    return node.content.cluster.nodes if node.content else node.destruction.nodes if node.destruction else ()


def cluster_of(node: Description) -> str:
    return node.content.cluster.name if node.content else node.destruction.cluster if node.destruction else ""


def contents_of(nodes: Mapping[str, Description]) -> dict[str, Content]:
    return {name: each.content for name, each in nodes.items() if each.content}


def newest(contents: Iterable[Content]) -> Shared:
    """Return the cluster as a node with quorum knows it, or else the one with the newest node list and CIB."""

    def rank(each: Content) -> tuple[bool, int, tuple[int, ...]]:
        nodes, cib = each.cluster.node_list, each.cluster.cib
        return each.has_quorum, nodes.version if nodes else 0, numbers_of(parse_own(cib)) if cib else ()

    return max(contents, key=rank).cluster


def assembled(contents: Mapping[str, Content]) -> Backup:
    cluster = newest(contents.values())
    cluster = replace(
        cluster,
        cib=cluster.cib and etree.tostring(lasting_part(cluster.cib), encoding="unicode"),
        view_number=max(each.cluster.view_number for each in contents.values()),
    )
    copies = {name: each.copy for name, each in contents.items()}
    return Backup(datetime.now(UTC).isoformat(), __version__, cluster, copies)
