# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of corosync.conf, which take the place of those of ha.cf's networks and of authkeys."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from ha.client.check.finding import Finding
from ha.client.errors import ClientError
from ha.client.source.cluster_layer import node_ids
from ha.corosync.io import conf, refusals
from ha.corosync.io.conf import Conf
from ha.corosync.model import votequorum
from ha.corosync.model.conf import COMMENT_RULE, CorosyncConfError, has_trailing_comment
from ha.corosync.model.keys import crypto_of, node_prefixes
from ha.corosync.model.settings import Settings
from ha.heartbeat.model.directives import is_node_name
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.node_config import check_membership
from ha.root import Root

_LINK_ADDRESS = re.compile(r"nodelist\.node\.[0-9]+\.ring([0-9]+)_addr")
_REFUSED = "correct this before corosync is started or reloaded: it refuses the file"


def corosync_findings(root: Root, ha_cf: HaCf) -> Iterator[Finding]:
    """Yield the findings about a node on corosync. `ha_cf` comes from `ha.node_config`."""
    yield from (Finding("warning", warning) for warning in ha_cf.warnings)
    try:
        file = conf.read(root)
        yield from (Finding("error", problem, _REFUSED) for problem in refusals.in_files(root, file))
        if file.mistakes:
            return
        keys, settings = file.values, file.settings()
        check_membership(root, ha_cf)
    except (HaCfError, CorosyncConfError) as error:
        yield from (Finding("error", problem) for problem in error.problems)
        return
    if keys.get("quorum.provider") != "corosync_votequorum":
        remedy = "set `provider: corosync_votequorum` in quorum on every node, and restart corosync"
        yield Finding("error", f"{root.corosync_conf}: corosync does not count votes", remedy)
    for what, remedy in (*_network(keys), *_two_nodes(keys, ha_cf), *_not_reloaded(root, ha_cf)):
        yield Finding("warning", f"{root.corosync_conf}: {what}", remedy)
    for key, what in votequorum.conflicts(keys, settings):
        yield Finding("warning", f"{file.place_of(key)}: {what}", "see votequorum(5)")
    yield from _comments_in_values(file)
    yield from _unnamed_nodes(file, settings)


def link_findings(root: Root) -> Iterator[Finding]:
    """Yield corosync's objections to the nodes and links of a file without other errors. This resolves host names."""
    try:
        yield from (Finding("error", problem, _REFUSED) for problem in refusals.in_links(root, conf.read(root)))
    except CorosyncConfError as error:
        yield from (Finding("error", problem) for problem in error.problems)


def _comments_in_values(file: Conf) -> Iterator[Finding]:
    for key, value in file.values.items():
        if has_trailing_comment(value):
            what = f"corosync reads the value of {key.rpartition('.')[2]} together with the text after its #"
            yield Finding("warning", f"{file.place_of(key)}: {what}", COMMENT_RULE)


def _unnamed_nodes(file: Conf, settings: Settings) -> Iterator[Finding]:
    remedy = "add `name: NAME` (uname -n) to each node; `corosync-cfgtool -R` applies that without a restart"
    for key in (f"{prefix}name" for prefix in node_prefixes(file.values)):
        if key in file.values and not is_node_name(file.values[key].lower()):
            what = f"invalid node name {file.values[key]!r}: it is ignored"
            yield Finding("warning", f"{file.place_of(key)}: {what}", "write what `uname -n` prints on that node")
    if unnamed := [node.name for node in settings.nodes if node.naming != "listed"]:
        what = f"nodes without a name ({', '.join(unnamed)}) use their host names, which are unknown until they join"
        yield Finding("warning", f"{file.place_of('nodelist.')}: {what}", remedy)


def _network(keys: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    secure = "set `crypto_cipher: aes256` and `crypto_hash: sha256` in totem, with a key from corosync-keygen"
    is_encrypted, is_authenticated = (each != "none" for each in crypto_of(keys))
    if not is_authenticated:
        yield "corosync does not authenticate: anyone on the network can control the cluster", secure
    elif not is_encrypted:
        readable = "the configuration is readable on the network, passwords of fence devices included"
        yield f"corosync does not encrypt: {readable}", secure
    if len({match[1] for match in map(_LINK_ADDRESS.fullmatch, keys) if match}) == 1:
        yield "one network only: its loss partitions the cluster", "give each node a ring1_addr on a second network"


def _two_nodes(keys: Mapping[str, str], ha_cf: HaCf) -> Iterator[tuple[str, str]]:
    has_tie_breaker = ha_cf.has_tie_breaker or keys.get("quorum.auto_tie_breaker", "0") != "0"
    if len(ha_cf.nodes) != 2 or has_tie_breaker or ha_cf.weights:
        return
    if keys.get("quorum.two_node", "0") == "0":
        yield (
            "neither of two nodes has quorum alone: the loss of one stops the other's resources too",
            "set `two_node: 1` in quorum, or add a quorum device or a third node",
        )


def _not_reloaded(root: Root, ha_cf: HaCf) -> Iterator[tuple[str, str]]:
    try:
        running = node_ids(root)
    except ClientError:
        return  # the node is stopped, or `ha status` reports the worker
    if running and running != ha_cf.node_ids:
        listed = ", ".join(f"{name} (id {number})" for name, number in running.items())
        yield (
            f"the running corosync has another node list: {listed}",
            "copy the file to every node, then: corosync-cfgtool -R",
        )
