# SPDX-License-Identifier: GPL-2.0-or-later
"""Renders the files of a new cluster on corosync. Source: corosync.conf(5), corosync-keygen(8)."""

from __future__ import annotations

import secrets
from collections.abc import Sequence

from ha.admin.setup.plan import Node, PlanError, checked_ha_cf
from ha.heartbeat.model.directives import REPLACED_ON_COROSYNC

KEY_BYTES = 256

_CONF = """\
# Cluster {name}. Written by `ha cluster init`; see corosync.conf(5). Keep this file the same on every node.
totem {{
    version: 2
    cluster_name: {name}
    transport: knet
    crypto_cipher: aes256
    crypto_hash: sha256
{token}}}

nodelist {{
{nodes}}}

quorum {{
    provider: corosync_votequorum
{two_node}}}

logging {{
    to_syslog: yes
}}
"""


def new_key() -> bytes:
    return secrets.token_bytes(KEY_BYTES)


def render_corosync_conf(nodes: Sequence[Node], name: str, token_ms: int | None = None) -> str:
    """Return the cluster's corosync.conf. Raises PlanError for an address with a port."""
    entries = []
    for node_id, node in enumerate(nodes, start=1):
        lines = [f"name: {node.name}", f"nodeid: {node_id}"]
        for link, address in enumerate(node.addresses):
            if address.port:
                raise PlanError(
                    f"invalid address {address}: corosync uses the same port on every node. ",
                    "Leave it out, and set mcastport in corosync.conf if 5405 does not suit",
                )
            lines.append(f"ring{link}_addr: {address}")
        entries.append("    node {\n" + "".join(f"        {line}\n" for line in lines) + "    }\n")
    return _CONF.format(
        name=name,
        token=f"    token: {token_ms}\n" if token_ms else "",
        nodes="".join(entries),
        two_node="    two_node: 1\n" if len(nodes) == 2 else "",
    )


def render_ha_cf(name: str, profile: str, directives: Sequence[str]) -> str:
    """Return the ha.cf that selects corosync. Raises PlanError for a directive that is invalid or has no effect."""
    for word in (word for line in directives for word in line.split()[:1] if word in REPLACED_ON_COROSYNC):
        raise PlanError(f"--directive {word} has no effect on corosync: {REPLACED_ON_COROSYNC[word]}")
    heading = f"# Cluster {name}. Written by `ha cluster init`; the nodes and timings are in corosync.conf."
    return checked_ha_cf([heading, "cluster_layer corosync", f"profile {profile}", *directives])
