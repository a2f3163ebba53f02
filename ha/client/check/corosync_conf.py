# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of corosync.conf, which take the place of those of ha.cf's networks and of authkeys."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.problems import Problem, error, warning
from ha.client.source.cluster_layer import node_ids
from ha.corosync.io import conf, refusals
from ha.corosync.io.conf import Conf
from ha.corosync.model import votequorum
from ha.corosync.model.conf import COMMENT_RULE, CorosyncConfError, has_trailing_comment
from ha.corosync.model.keys import crypto_of, node_prefixes
from ha.corosync.model.settings import Settings
from ha.heartbeat.model.directives import is_node_name
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.lib.crypto import fips
from ha.node_config import check_membership
from ha.root import Root

FILE = "corosync.conf"
_LINK_ADDRESS = re.compile(r"nodelist\.node\.[0-9]+\.ring([0-9]+)_addr")
_REFUSED = "correct this before corosync is started or reloaded: it refuses the file"


def corosync_findings(root: Root, ha_cf: HaCf) -> Iterator[Problem]:
    """Yield the findings about a node on corosync. `ha_cf` comes from `ha.node_config`."""
    node = root.node_name()
    yield from (warning("file-warning", [node, "ha.cf"], text) for text in ha_cf.warnings)
    try:
        file = conf.read(root)
        yield from (error("file-invalid", [node, FILE], text, _REFUSED) for text in refusals.in_conf(file))
        yield from (error("file-invalid", [node, "uidgid"], text, _REFUSED) for text in refusals.in_uidgid(root, file))
        if file.mistakes:
            return
        keys, settings = file.values, file.settings()
        check_membership(root, ha_cf)
    except (HaCfError, CorosyncConfError) as failure:
        yield from (error("file-invalid", [node, FILE], text) for text in failure.problems)
        return
    if keys.get("quorum.provider") != "corosync_votequorum":
        remedy = "set `provider: corosync_votequorum` in quorum on every node, and restart corosync"
        yield error("file-invalid", [node, FILE], f"{root.corosync_conf}: corosync does not count votes", remedy)
    for each in (*_network(node, keys), *_two_nodes(node, keys, ha_cf), *_not_reloaded(root, ha_cf)):
        yield replace(each, text=f"{root.corosync_conf}: {each.text}")
    for key, what in votequorum.conflicts(keys, settings):
        yield warning("quorum-option", [node, key], f"{file.place_of(key)}: {what}", "see votequorum(5)")
    yield from _comments_in_values(node, file)
    yield from _unnamed_nodes(node, file, settings)


def link_findings(root: Root) -> Iterator[Problem]:
    """Yield corosync's objections to the nodes and links of a file without other errors. This resolves host names."""
    node = root.node_name()
    try:
        yield from (error("link-invalid", [node], text, _REFUSED) for text in refusals.in_links(root, conf.read(root)))
    except CorosyncConfError as failure:
        yield from (error("link-invalid", [node], text) for text in failure.problems)


def _comments_in_values(node: str, file: Conf) -> Iterator[Problem]:
    for key, value in file.values.items():
        if has_trailing_comment(value):
            what = f"corosync reads the value of {key.rpartition('.')[2]} together with the text after its #"
            yield warning("file-warning", [node, key], f"{file.place_of(key)}: {what}", COMMENT_RULE)


def _unnamed_nodes(node: str, file: Conf, settings: Settings) -> Iterator[Problem]:
    remedy = "add `name: NAME` (uname -n) to each node; `corosync-cfgtool -R` applies that without a restart"
    for key in (f"{prefix}name" for prefix in node_prefixes(file.values)):
        if key in file.values and not is_node_name(file.values[key].lower()):
            text = f"{file.place_of(key)}: invalid node name {file.values[key]!r}: it is ignored"
            yield warning("file-warning", [node, key], text, "write what `uname -n` prints on that node")
    if unnamed := [each.name for each in settings.nodes if each.naming != "listed"]:
        what = f"nodes without a name ({', '.join(unnamed)}) use their host names, which are unknown until they join"
        yield warning("file-warning", [node, "nodelist"], f"{file.place_of('nodelist.')}: {what}", remedy)


def _network(node: str, keys: Mapping[str, str]) -> Iterator[Problem]:
    secure = "set `crypto_cipher: aes256` and `crypto_hash: sha256` in totem, with a key from corosync-keygen"
    is_encrypted, is_authenticated = (each != "none" for each in crypto_of(keys))
    if not is_authenticated:
        text = "corosync does not authenticate: anyone on the network can control the cluster"
        yield warning("not-authenticated", [node], text, secure)
    elif not is_encrypted:
        readable = "the configuration is readable on the network, passwords of fence devices included"
        yield warning("not-encrypted", [node], f"corosync does not encrypt: {readable}", secure)
    if fips.is_enabled() and crypto_of(keys)[1] == "md5":
        remedy = "set `crypto_hash: sha256` in totem on every node, then run: corosync-cfgtool -R"
        yield error("fips", [node, "totem.crypto_hash"], "FIPS mode does not permit crypto_hash md5", remedy)
    if len({match[1] for match in map(_LINK_ADDRESS.fullmatch, keys) if match}) == 1:
        text = "one network only: its loss partitions the cluster"
        yield warning("single-network", [node], text, "give each node a ring1_addr on a second network")


def _two_nodes(node: str, keys: Mapping[str, str], ha_cf: HaCf) -> Iterator[Problem]:
    has_tie_breaker = ha_cf.has_tie_breaker or keys.get("quorum.auto_tie_breaker", "0") != "0"
    if len(ha_cf.nodes) != 2 or has_tie_breaker or ha_cf.weights:
        return
    if keys.get("quorum.two_node", "0") == "0":
        text = "neither of two nodes has quorum alone: the loss of one stops the other's resources too"
        remedy = "set `two_node: 1` in quorum, or add a quorum device or a third node"
        yield warning("quorum-option", [node, "quorum.two_node"], text, remedy)


def _not_reloaded(root: Root, ha_cf: HaCf) -> Iterator[Problem]:
    try:
        running = node_ids(root)
    except ClientError:
        return  # the node is stopped, or `ha status` reports the worker
    if running and running != ha_cf.node_ids:
        listed = ", ".join(f"{name} (id {number})" for name, number in running.items())
        text = f"the running corosync has another node list: {listed}"
        remedy = "copy the file to every node, then: corosync-cfgtool -R"
        yield warning("node-list-differs", [root.node_name()], text, remedy)
